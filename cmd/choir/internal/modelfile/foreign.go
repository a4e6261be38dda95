package modelfile

import (
	"bytes"
	"encoding/json"
)

// IsForeignSafetensors reports whether file looks like a safetensors file that choir did not write:
// an 8-byte length followed by a JSON header without choir's metadata.
func IsForeignSafetensors(file []byte) bool {
	var header struct {
		Metadata map[string]string `json:"__metadata__"`
	}
	return len(file) > 8 && json.NewDecoder(bytes.NewReader(file[8:])).Decode(&header) == nil &&
		header.Metadata["choir"] == ""
}
