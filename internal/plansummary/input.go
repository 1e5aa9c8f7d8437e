package plansummary

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// planFile is the part of Terraform's JSON plan that a summary needs.
type planFile struct {
	Errored  bool             `json:"errored"`
	Complete *bool            `json:"complete"`
	Changes  []resourceChange `json:"resource_changes"`
	Drift    []resourceChange `json:"resource_drift"`
	Deferred []struct {
		Change resourceChange `json:"resource_change"`
	} `json:"deferred_changes"`
	Invocations []identity `json:"action_invocations"`
	PriorState  struct {
		Values struct {
			Root stateModule `json:"root_module"`
		} `json:"values"`
	} `json:"prior_state"`
	Variables map[string]struct {
		Value value `json:"value"`
	} `json:"variables"`
	Configuration struct {
		Root      configModule              `json:"root_module"`
		Providers map[string]providerConfig `json:"provider_config"`
	} `json:"configuration"`
	Checks []struct {
		Instances []checkResult `json:"instances"`
	} `json:"checks"`
}

type providerConfig struct {
	Name        string           `json:"name"`
	FullName    string           `json:"full_name"`
	Module      string           `json:"module_address"`
	Expressions map[string]value `json:"expressions"`
}

func (c providerConfig) isOurs() bool { return path.Base(cmp.Or(c.FullName, c.Name)) == "redeliver" }

type checkResult struct {
	Address struct {
		Display string `json:"to_display"`
	} `json:"address"`
	Status   string `json:"status"`
	Problems []struct {
		Message string `json:"message"`
	} `json:"problems"`
}

type identity struct {
	Address string `json:"address"`
	Mode    string `json:"mode"`
	Type    string `json:"type"`
}

const (
	modeManaged = "managed"
	typePrefix  = "redeliver_"
)

// isOurs goes by the type, because a mirror or a private registry gives the provider another address.
func (id identity) isOurs() bool { return id.Mode != "data" && strings.HasPrefix(id.Type, typePrefix) }

// resourceChange keeps its values encoded, because those of other providers are never read.
type resourceChange struct {
	identity
	PreviousAddress string `json:"previous_address"`
	Deposed         string `json:"deposed"`
	Change          struct {
		Actions         []string        `json:"actions"`
		Before          json.RawMessage `json:"before"`
		After           json.RawMessage `json:"after"`
		AfterUnknown    json.RawMessage `json:"after_unknown"`
		BeforeSensitive json.RawMessage `json:"before_sensitive"`
		AfterSensitive  json.RawMessage `json:"after_sensitive"`
		Importing       *struct{}       `json:"importing"`
	} `json:"change"`
}

func (c resourceChange) action() Action {
	switch name := strings.Join(c.Change.Actions, "-"); name {
	case "delete-create", "create-delete":
		return actionReplace
	default:
		return Action(name)
	}
}

type stateModule struct {
	Resources []struct {
		identity
		Deposed   string          `json:"deposed_key"`
		Values    json.RawMessage `json:"values"`
		Sensitive json.RawMessage `json:"sensitive_values"`
	} `json:"resources"`
	Children []stateModule `json:"child_modules"`
}

type configModule struct {
	Resources []struct {
		Address  string `json:"address"`
		Provider string `json:"provider_config_key"`
	} `json:"resources"`
	Calls map[string]struct {
		Module configModule `json:"module"`
	} `json:"module_calls"`
	Variables map[string]struct {
		Sensitive bool `json:"sensitive"`
	} `json:"variables"`
}

const howToSave = `run "terraform plan -out=tfplan", and pass the output of "terraform show -json tfplan"`

func decodePlan(raw []byte) (planFile, error) {
	if bytes.HasPrefix(raw, []byte("PK\x03\x04")) {
		return planFile{}, errors.New(`this is a binary plan: pass the output of "terraform show -json" for this file`)
	}

	text, err := topology.DecodeText(raw)
	if err != nil {
		return planFile{}, err
	}
	if err := checkCounts(text); err != nil {
		return planFile{}, err
	}
	if err := checkIsPlan(text); err != nil {
		return planFile{}, err
	}

	var plan planFile
	err = json.Unmarshal(text, &plan)
	if wrongType, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		position := topology.Position(text, wrongType.Offset)
		return planFile{}, fmt.Errorf("%s: a plan has another type of value here: %s", position, howToSave)
	}
	if err != nil {
		return planFile{}, fmt.Errorf("%w: %s", topology.CheckSyntax(text), howToSave)
	}

	for i, c := range plan.Changes {
		if c.Address == "" || c.Type == "" || c.action() == "" {
			return planFile{}, fmt.Errorf("resource change %d lacks its address, type or actions: %s", i+1, howToSave)
		}
	}
	return plan, nil
}

// An ordinary plan reaches the limit on its size before these limits.
const (
	maxItems = 2_000_000
	maxKeys  = 8_000_000
)

// checkCounts refuses JSON with too many values, without decoding it.
func checkCounts(text []byte) error {
	const fix = "plan fewer resources at a time, as with -target"

	switch counts := topology.CountJSON(text, topology.JSONCounts{Items: maxItems, Keys: maxKeys}); {
	case counts.Items >= maxItems:
		return errors.New("the plan has more than 2,000,000 list items: " + fix)
	case counts.Keys > maxKeys:
		return errors.New("the plan has more than 8,000,000 keys: " + fix)
	}
	return nil
}

// checkIsPlan names the other things that Terraform prints. Most of them would decode as a plan without changes.
func checkIsPlan(text []byte) error {
	var keys map[string]json.RawMessage
	err := json.NewDecoder(bytes.NewReader(text)).Decode(&keys)
	version := decodeValue(keys["format_version"]).text
	trimmed := bytes.TrimSpace(text)

	var problem string
	switch {
	case len(trimmed) == 0:
		problem = "the input is empty"
	case bytes.HasPrefix(trimmed, []byte("[command]")):
		return errors.New("the wrapper of setup-terraform has added its log to the plan: set terraform_wrapper to false")
	case trimmed[0] != '{':
		problem = "the input is not a JSON object"
	case err != nil:
		return fmt.Errorf("%w: %s", topology.CheckSyntax(text), howToSave)
	case keys["@level"] != nil:
		problem = `this is the log of "terraform plan -json", which lacks the values`
	case keys["encrypted_data"] != nil:
		return errors.New(`this file is encrypted: pass the output of "tofu show -json" for the saved plan`)
	case keys["lineage"] != nil, version != "" && (keys["values"] != nil || len(keys) == 1):
		problem = "this is a state, not a plan"
	case version == "", keys["planned_values"] == nil && keys["resource_changes"] == nil && keys["errored"] == nil:
		problem = "this JSON is not a plan"
	case !strings.HasPrefix(version, "0.") && !strings.HasPrefix(version, "1."):
		return errors.New("the plan's format_version is not 1.x: upgrade redeliver")
	default:
		return nil
	}
	return fmt.Errorf("%s: %s", problem, howToSave)
}
