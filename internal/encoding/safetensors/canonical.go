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

// A model in choir's native format has exactly one canonical file. Float tensors precede byte
// tensors, and each group is sorted by name. Frozen tensors come last in their group, so that a
// node can omit them from a download. The metadata has two entries: the model's description, and a
// "format" entry for PyTorch.

// Key is the metadata key of a model's description.
const Key = "choir"

// Encode returns the canonical file for a model description and its tensors. It sorts the slice of
// tensors in place. `frozen` lists the names of the tensors that are not trained.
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

// CheckCanonical returns an error unless the file is in the canonical form that Encode writes.
func (f *File) CheckCanonical(frozen ...string) error {
	if f.Metadata == nil {
		return errors.New("the header has no metadata, so the file was not written by choir")
	}
	for _, t := range f.Tensors {
		if !slices.Contains([]string{"F32", "I8", "U8"}, t.DType) {
			return fmt.Errorf("tensor %.40q has unsupported type %q", t.Name, t.DType)
		}
		if len(t.Shape) < 1 || len(t.Shape) > 4 || len(t.Body) == 0 {
			return fmt.Errorf("tensor %.40q has shape %v; expected a non-empty tensor with 1 to 4 "+
				"dimensions", t.Name, t.Shape)
		}
	}
	// Encode the tensors again and compare the result with the file. Comparing the headers is
	// enough, because a header gives each tensor's position and the tensors fill the rest of the
	// file.
	again, err := canonical(f.Metadata[Key], slices.Clone(f.Tensors), frozen)
	if err != nil || !bytes.Equal(again[0][8:], f.Header) {
		return errors.New("the file is not in canonical form: tensors must be aligned and sorted by " +
			"name, with floats first, and the header must not contain spaces")
	}
	return nil
}

// StrictJSON decodes one JSON value into v. It rejects unknown fields and trailing text.
func StrictJSON(b []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return err
	}
	if _, err := d.Token(); err != io.EOF {
		return fmt.Errorf("unexpected text after the JSON value")
	}
	return nil
}
