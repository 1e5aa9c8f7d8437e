// Package driftsearch changes a broker outside Terraform, and checks the promises about drift:
//
//   - D1. The change is shown as its kind requires, and untouched topics are silent.
//   - D2. The effect is stated, and true.
//   - D3. The repair succeeds and keeps the messages, or the plan refuses it with advice that works.
//   - D4. The plan and verify agree.
//
// Each change gets a topic of its own, and many topics share a workspace, so a few Terraform runs cover all changes. A
// broker's subpackage passes a [Driver] to [Run], in a test named TestDrift. Its TestMain calls tftest.Main. Start
// reading at driver.go and search.go.
//
// The full tier, which "make explore-drift" selects, makes all changes. Other runs make a sample. These variables
// change a run:
//
//	REDELIVER_SEARCH_CHANGES   a regular expression that selects changes by name, instead of the sample
//	REDELIVER_SEARCH_PROVIDER  a provider binary to use instead of building one, such as an older release
//	REDELIVER_SEARCH_COMMAND   the same for the command redeliver
package driftsearch
