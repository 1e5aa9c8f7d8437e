// The generator has its own module, so that applications do not inherit its requirements.
module github.com/redeliver/terraform-provider-redeliver/internal/gen/manifestschema

go 1.27.0

require (
	github.com/google/jsonschema-go v0.4.4
	github.com/redeliver/terraform-provider-redeliver v0.0.0
	github.com/santhosh-tekuri/jsonschema/v6 v6.0.3
)

require (
	github.com/hashicorp/go-version v1.9.0 // indirect
	golang.org/x/text v0.42.0 // indirect
)

replace github.com/redeliver/terraform-provider-redeliver => ../../..
