package definitions

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// MaxSize is the size limit of a definitions file in bytes.
const MaxSize = 128 << 20

// Read reads a definitions file and returns its vhosts, sorted by name. The file is JSON in UTF-8 or UTF-16.
// It covers one vhost or all. Unknown keys are ignored.
func Read(r io.Reader) ([]Snapshot, error) {
	text, err := readText(r, MaxSize)
	if err != nil {
		return nil, err
	}
	if err := checkCounts(text); err != nil {
		return nil, err
	}
	var f file
	if err := json.Unmarshal(text, &f); err != nil {
		return nil, explain(text, err)
	}
	if f.VHosts == nil && f.Queues == nil && f.Exchanges == nil && f.Bindings == nil && f.Policies == nil {
		return nil, errors.New(`the file has no "vhosts", "queues", "exchanges", "bindings" or "policies": ` + howToExport)
	}
	return f.snapshots()
}

const howToExport = `export the definitions with "rabbitmqctl export_definitions FILE" or from the management UI`

// readText returns the input as UTF-8 without a byte order mark.
func readText(r io.Reader, limit int) ([]byte, error) {
	text, err := topology.ReadAtMost(r, limit)
	if errors.As(err, new(topology.TooLargeError)) {
		return nil, fmt.Errorf("%w: export one vhost at a time", err)
	}
	if err == nil {
		text, err = topology.DecodeText(text)
	}
	if err != nil {
		return nil, err
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, errors.New("the file is empty: " + howToExport)
	}
	return text, nil
}

// explain rewords a decoding error. It gives a position and no excerpt, because the text there can be a secret.
func explain(text []byte, err error) error {
	var syntaxErr *json.SyntaxError
	var typeErr *json.UnmarshalTypeError
	switch {
	case errors.As(err, &syntaxErr) && syntaxErr.Offset >= int64(len(text)) &&
		syntaxErr.Error() == "unexpected end of JSON input":
		return errors.New("the JSON ends too early: add the missing bracket or quote, or export the file again")
	case errors.As(err, &syntaxErr) && strings.HasSuffix(syntaxErr.Error(), "exceeded max depth"):
		return fmt.Errorf("%w: %s", topology.CheckSyntax(text), howToExport)
	case errors.As(err, &syntaxErr):
		return fmt.Errorf("%s: invalid JSON: check quotes and commas, and remove comments",
			topology.Position(text, syntaxErr.Offset))
	case errors.As(err, &typeErr) && typeErr.Field == "":
		return errors.New("the file is not a JSON object: " + howToExport)
	case errors.As(err, &typeErr):
		return fmt.Errorf("%s: %q cannot be a JSON %s: compare it with an exported file",
			topology.Position(text, typeErr.Offset), typeErr.Field, typeErr.Value)
	}
	return err
}
