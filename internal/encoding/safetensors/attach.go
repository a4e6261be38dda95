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

// A safetensors file can have other files attached, such as a model's text encoders. The result is
// still a valid safetensors file with the original metadata and tensors. The attachments are stored
// as extra byte tensors at the start, each padded to a multiple of eight bytes. They are followed
// by a tensor that holds the original header. The new file therefore ends with an exact copy of the
// original file, which can be extracted with its digest unchanged.
const (
	attachedPrefix = "choir.attached."
	paddingPrefix  = "choir.padding."
	headerName     = "choir.header"
)

// Attach returns a safetensors file that contains the original file and the named attachments. If
// there are no attachments, it returns the original file unchanged.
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
		return nil, errors.New("the file already has attachments")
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
	// Sort the tensors by their position in the file. Each tensor's Body is a subslice of the
	// file's bytes, so a larger cap(Body) means an earlier position.
	slices.SortStableFunc(f.Tensors, func(a, b Tensor) int { return cap(b.Body) - cap(a.Body) })
	return Parts(f.Metadata, append(all, f.Tensors...))
}

// HasAttachments reports whether the file was written by Attach.
func (f *File) HasAttachments() bool {
	return slices.ContainsFunc(f.Tensors, func(t Tensor) bool { return t.Name == headerName })
}

// Detach is the inverse of Attach. The results share memory with the input. Input that was not
// written by Attach is returned unchanged, whatever its format.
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
	// The file has two headers: its own, and the embedded header of the original file. They must
	// agree, because other programs read only the first. To check this, rebuild the first header
	// from the original file and the attachments, and compare.
	again, err := attachedParts(original, attachments)
	if err != nil || !bytes.Equal(again[0][8:], f.Header) {
		return nil, nil, fmt.Errorf("read attachments: %w",
			cmp.Or(err, errors.New("the file's header was modified by another program")))
	}
	return original, attachments, nil
}
