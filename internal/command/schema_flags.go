package command

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/command/bodyschema"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// addSchemaFlags adds the flags that decode binary bodies. The returned function reads the schema files, and puts the
// schemas into the command's context.
func addSchemaFlags(cmd *cobra.Command) (load func(*cobra.Command, []string) error) {
	f := cmd.Flags()
	descriptors := f.String("proto-descriptors", "", "decode Protobuf bodies with the descriptor set in this `FILE`")
	protoType := f.String("proto-type", "", "the `NAME` of the bodies' Protobuf type, such as shop.Order")
	avro := f.StringArray("avro-schema", nil, "decode Avro bodies with the schema in this `FILE`; repeatable")
	read := func() ([]ops.Schema, error) {
		var schemas []ops.Schema
		var files []bodyschema.File
		for _, path := range *avro {
			content, err := readSchema(path)
			if err != nil {
				return nil, fmt.Errorf("--avro-schema %q: %w", path, err)
			}
			files = append(files, bodyschema.File{Name: path, Content: content})
		}
		if len(files) > 0 {
			schema, err := bodyschema.Avro(files...)
			if err != nil {
				return nil, fmt.Errorf("--avro-schema %w", err)
			}
			schemas = append(schemas, schema)
		}
		if *descriptors != "" {
			var schema ops.Schema
			content, err := readSchema(*descriptors)
			if err == nil {
				schema, err = bodyschema.Protobuf(content, *protoType)
			}
			if err != nil {
				return nil, fmt.Errorf("--proto-descriptors %q: %w", *descriptors, err)
			}
			schemas = append(schemas, schema)
		} else if *protoType != "" {
			return nil, usagef("--proto-type needs the type's definition: add --proto-descriptors")
		}
		return schemas, nil
	}
	return func(cmd *cobra.Command, _ []string) error {
		schemas, err := ops.Await(cmd.Context(), read) // a signal must also end a slow file or parser
		cmd.SetContext(ops.WithSchemas(cmd.Context(), schemas))
		return err
	}
}

func readSchema(path string) ([]byte, error) {
	content, err := readPath(path, atMost(64<<20))
	if errors.As(err, new(topology.TooLargeError)) {
		return nil, errors.New("it is larger than 64 MiB: pass a file with only the bodies' schema")
	}
	return content, err
}
