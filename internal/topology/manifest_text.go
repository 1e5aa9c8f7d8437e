package topology

import (
	"bytes"
	"encoding/json"
	"errors"
	"strconv"
)

// MaxManifestSize is the size limit of a manifest in bytes.
const MaxManifestSize = 8 << 20

// HowToSaveManifest is the advice in errors about input that is not a manifest.
const HowToSaveManifest = `use the topic resource's manifest attribute, as "terraform output -raw NAME" prints it`

// ManifestJSON returns a manifest's JSON as UTF-8. It accepts the encodings of [DecodeText], and removes the heredoc or
// quotes that "terraform output NAME" and "terraform output -json NAME" put around a string. It does not check the JSON.
func ManifestJSON(raw []byte) ([]byte, error) {
	if len(raw) > MaxManifestSize {
		return nil, TooLargeError(MaxManifestSize)
	}
	text, err := DecodeText(raw)
	if err != nil {
		return nil, err
	}
	trimmed := bytes.TrimSpace(text)
	if body, heredoc := bytes.CutPrefix(trimmed, []byte("<<EOT")); heredoc {
		body, closed := bytes.CutSuffix(body, []byte("\nEOT"))
		if !closed {
			return nil, errors.New("the input starts with <<EOT but does not end with EOT: " + HowToSaveManifest)
		}
		return bytes.TrimSuffix(bytes.TrimLeft(body, "\r\n"), []byte("\r")), nil
	}
	if !bytes.HasPrefix(trimmed, []byte(`"`)) {
		return text, nil
	}
	var unquoted string
	if json.Unmarshal(trimmed, &unquoted) != nil {
		if unquoted, err = strconv.Unquote(string(trimmed)); err != nil { // without -json, Terraform quotes as Go does
			return text, nil //nolint:nilerr // the JSON decoder reports the position
		}
	}
	return DecodeText([]byte(unquoted))
}
