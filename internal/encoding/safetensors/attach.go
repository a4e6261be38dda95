package safetensors

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A file can carry other files, such as a model's encoders. It stays a safetensors file with the
// same metadata and tensors. Further tensors of bytes come first: each attachment, padded to a
// multiple of eight bytes, and then the original's header. So the original is the file's tail, byte
// for byte, and keeps its digest.
const (
	attachedPrefix = "choir.attached."
	paddingPrefix  = "choir.padding."
	headerName     = "choir.header"
)

// Attach returns a file that carries attachments by name. Without any it returns the original.
func Attach(original []byte, attachments map[string][]byte) ([]byte, error) {
	if len(attachments) == 0 {
		return original, nil
	}
	parts, err := attachedParts(original, attachments)
	return bytes.Join(parts, nil), err
}

func attachedParts(original []byte, attachments map[string][]byte) ([][]byte, error) {
	f, err := Read(original)
	if err != nil {
		return nil, err
	}
	if f.HasAttachments() {
		return nil, errors.New("the file has attachments already")
	}
	var all []Tensor
	add := func(name string, body []byte) {
		all = append(all, Tensor{name, "U8", []int{len(body)}, body})
	}
	for _, name := range slices.Sorted(maps.Keys(attachments)) {
		add(attachedPrefix+name, attachments[name])
		add(paddingPrefix+name, make([]byte, 8-len(attachments[name])%8))
	}
	add(headerName, original[:len(original)-len(f.Body)])
	// A tensor's bytes are a slice of the file, so more capacity means an earlier place.
	slices.SortStableFunc(f.Tensors, func(a, b Tensor) int { return cap(b.Body) - cap(a.Body) })
	return Parts(f.Metadata, append(all, f.Tensors...))
}

// HasAttachments reports whether Attach has written the file.
func (f *File) HasAttachments() bool {
	return slices.ContainsFunc(f.Tensors, func(t Tensor) bool { return t.Name == headerName })
}

// Detach undoes Attach. The results share the file's memory. Any file that Attach has not written,
// in whatever format, is its own original.
func Detach(file []byte) (original []byte, attachments map[string][]byte, _ error) {
	f, unreadable := Read(file)
	if unreadable != nil || !f.HasAttachments() {
		return file, nil, nil
	}
	attachments = map[string][]byte{}
	for _, t := range f.Tensors {
		if name, is := strings.CutPrefix(t.Name, attachedPrefix); is {
			attachments[name] = t.Body
		} else if t.Name == headerName {
			original = file[min(cap(file)-cap(t.Body), len(file)):]
		}
	}
	// Other programs read the outer header. It must say what the inner one does.
	again, err := attachedParts(original, attachments)
	if err != nil || !bytes.Equal(again[0][8:], f.Header) {
		return nil, nil, fmt.Errorf("a file with attachments: %w",
			cmp.Or(err, errors.New("another program has changed its header")))
	}
	return original, attachments, nil
}
