package definitions

import (
	"errors"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	// maxItems limits the items of all lists, such as queues and bindings.
	maxItems = 300_000
	// maxKeys limits the keys of all objects. An exported queue or binding has about eight.
	maxKeys = 3_000_000
)

// checkCounts refuses JSON with too many values, without decoding it.
func checkCounts(text []byte) error {
	switch counts := topology.CountJSON(text, topology.JSONCounts{Items: maxItems, Keys: maxKeys}); {
	case counts.Items >= maxItems:
		return errors.New("the file has more than 300,000 queues, bindings and other list items: " +
			"export one vhost at a time")
	case counts.Keys > maxKeys:
		return errors.New("the file has more than 3,000,000 JSON keys: export one vhost at a time")
	}
	return nil
}
