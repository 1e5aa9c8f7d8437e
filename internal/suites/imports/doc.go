// Package imports tests that packages have no forbidden dependencies, direct or transitive.
package imports
