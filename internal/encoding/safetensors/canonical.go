package safetensors

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// A model of choir's own has exactly one file: floats come before bytes, each in order of names, and
// the metadata are the model's description under Key, and a format for PyTorch. Frozen tensors are
// the last of their type, so that a node can leave them out of a download.

// Key is the key of a model's description in the metadata.
const Key = "choir"

// Encode returns the canonical file of a description and tensors. It sorts the tensors.
// frozen has the names of the frozen ones.
func Encode(description string, all []Tensor, frozen ...string) ([]byte, error) {
	parts, err := canonical(description, all, frozen)
	return bytes.Join(parts, nil), err
}

func canonical(description string, all []Tensor, frozen []string) ([][]byte, error) {
	behind := map[string]int{}
	for _, name := range frozen {
		behind[name] = 1
	}
	slices.SortFunc(all, func(a, b Tensor) int {
		return cmp.Or(behind[a.Name]-behind[b.Name], strings.Compare(a.Name, b.Name))
	})
	Align(all)
	return Parts(map[string]string{Key: description, "format": "pt"}, all)
}

// CheckCanonical returns an error unless Encode wrote the file.
func (f *File) CheckCanonical(frozen ...string) error {
	if f.Metadata == nil {
		return errors.New("header: it has no metadata; another program wrote it")
	}
	for _, t := range f.Tensors {
		if !slices.Contains([]string{"F32", "I8", "U8"}, t.DType) {
			return fmt.Errorf("tensor %.40q: type %q", t.Name, t.DType)
		}
		if len(t.Shape) < 1 || len(t.Shape) > 4 || len(t.Body) == 0 {
			return fmt.Errorf("tensor %.40q: shape %v, want values in 1 to 4 dimensions", t.Name, t.Shape)
		}
	}
	// The header places each tensor, and they fill the file, so this header allows only one file.
	again, err := canonical(f.Metadata[Key], slices.Clone(f.Tensors), frozen)
	if err != nil || !bytes.Equal(again[0][8:], f.Header) {
		return errors.New("it is not in canonical form: each tensor aligned and in order of names, " +
			"floats first, the header without spaces")
	}
	return nil
}

// StrictJSON decodes one value. Unknown fields and trailing text are errors.
func StrictJSON(b []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return err
	}
	if _, err := d.Token(); err != io.EOF {
		return fmt.Errorf("text after the end")
	}
	return nil
}
