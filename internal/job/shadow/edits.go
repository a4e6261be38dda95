package shadow

import (
	"bytes"
	"encoding/binary"

	"choir.example/fedavg"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/job/family"
)

// versionEdits is the first byte of a lossless model difference, as produced by Edits. It
// distinguishes that format from a quantised difference.
const versionEdits = 2

// IsAppendOnly reports whether a job's model changes mainly by growing, as a tree ensemble does.
// For such a model, nodes download the changes between versions in a lossless format (see Edits)
// instead of a quantised one.
func IsAppendOnly(a *fedavg.Algorithm) bool {
	_, ok := family.Of(a.Network.Family()).(family.Growing)
	return ok
}

// Edits returns a lossless difference that turns one model file into another. The difference is
// small if the tensors have mostly grown at their ends and changed in few places. ok is false
// unless both files have the same number of tensors. Applying such a difference requires protocol
// version 4.
func Edits(from, to []byte) (difference []byte, ok bool) {
	old, next := splitFile(from), splitFile(to)
	if len(old) == 0 || len(old) != len(next) {
		return nil, false
	}
	e := editor{out: []byte{versionEdits}}
	for i := range old {
		e.compare(old[i], next[i])
	}
	return append(e.out, 0, 0, 0), true
}

// splitFile splits a safetensors file into its header and its tensors. It returns nil if the file
// is not valid.
func splitFile(file []byte) (parts [][]byte) {
	f, err := safetensors.Read(file)
	if err != nil {
		return nil
	}
	parts, body := append(parts, file[:bodyStart(file)]), f.Body
	for _, t := range f.Tensors {
		parts, body = append(parts, body[:len(t.Body)]), body[len(t.Body):]
	}
	return parts
}

// editor encodes the difference between two model files as a list of edits. Each edit replaces a
// range of bytes.
type editor struct {
	out       []byte
	unchanged int // number of bytes since the last edit
}

// minCopyRun is the number of unchanged bytes that ends an edit. A shorter gap between two changes
// is included in the edit, because starting a new edit would take at least as many bytes.
const minCopyRun = 4

// compare appends the edits that turn `old` into `next`. These are two versions of a model file's
// header, or of one tensor. It only compares bytes at the same offset, so it does not detect data
// that has moved.
func (e *editor) compare(old, next []byte) {
	const block = 256 // number of bytes that are compared at once
	n := min(len(old), len(next))
	for at := 0; at < n; {
		if at%block == 0 && at+block <= n && bytes.Equal(old[at:at+block], next[at:at+block]) {
			at, e.unchanged = at+block, e.unchanged+block
			continue
		}
		if old[at] == next[at] {
			at, e.unchanged = at+1, e.unchanged+1
			continue
		}
		end := at + 1
		for end < n && !bytes.HasPrefix(next[end:], old[end:min(end+minCopyRun, n)]) {
			end++
		}
		e.replace(end-at, next[at:end])
		at = end
	}
	if len(old) != len(next) {
		e.replace(len(old)-n, next[n:])
	}
}

func (e *editor) replace(dropped int, with []byte) {
	for _, n := range []int{e.unchanged, dropped, len(with)} {
		e.out = binary.AppendUvarint(e.out, uint64(n))
	}
	e.out, e.unchanged = append(e.out, with...), 0
}

// edit reads a list of edits from a.rest and applies it to a model file. It returns the result as a
// new file, which is no longer than the old file and the list together.
func (a *applier) edit(file []byte) ([]byte, error) {
	next := make([]byte, 0, len(file)+len(a.rest))
	for a.rest = a.rest[1:]; ; {
		kept, ok := a.readItems(&file, 1)
		dropped, ok2 := a.readItems(&file, 1)
		added, ok3 := a.readItems(&a.rest, 1)
		if !ok || !ok2 || !ok3 {
			return nil, errTruncated
		}
		next = append(append(next, kept...), added...)
		if len(dropped)+len(added) == 0 {
			return append(next, file...), nil
		}
	}
}
