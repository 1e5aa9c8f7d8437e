// Command service is a service of December 2025 that sets up OpenTelemetry as its documentation shows.
package main

import (
	"fmt"
	"log"

	"go.opentelemetry.io/otel/sdk/resource"
	semconv "go.opentelemetry.io/otel/semconv/v1.26.0"
)

func main() {
	// Merge fails if the SDK has moved to another schema.
	own := resource.NewWithAttributes(semconv.SchemaURL, semconv.ServiceName("shop"))
	_, err := resource.Merge(resource.Default(), own)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("started")
}
