package modelimport

import "bytes"

// Kind identifies the format of a gradient boosting model file.
type Kind int

// The formats that KindOf recognises. `Other` stands for any file that is not an XGBoost or
// LightGBM model.
const (
	Other Kind = iota
	XGBoost
	XGBoostBinary // Universal Binary JSON
	LightGBM
)

// HeadBytes is the number of bytes from the start of a file that KindOf needs.
const HeadBytes = 64

// KindOf detects the format of a file from its first bytes.
func KindOf(head []byte) Kind {
	head = head[:min(len(head), HeadBytes)]
	object, isObject := bytes.CutPrefix(bytes.TrimSpace(head), []byte("{"))
	switch {
	case bytes.HasPrefix(head, []byte("tree\n")), bytes.HasPrefix(head, []byte("tree\r\n")):
		return LightGBM
	case isObject && bytes.HasPrefix(bytes.TrimSpace(object), []byte(`"learner"`)):
		return XGBoost
	case bytes.HasPrefix(head, []byte("{L\x00\x00\x00\x00\x00\x00\x00\x07learner")):
		return XGBoostBinary
	}
	return Other
}
