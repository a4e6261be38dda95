package modelimport

import "bytes"

// Kind is the format of a file.
type Kind int

// The kinds. Other is any other file.
const (
	Other Kind = iota
	XGBoost
	XGBoostBinary // Universal Binary JSON
	LightGBM
)

// HeadBytes is the number of bytes that KindOf needs.
const HeadBytes = 64

// KindOf returns the kind of a file that begins with these bytes.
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
