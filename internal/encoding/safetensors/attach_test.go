package safetensors

import (
	"bytes"
	"maps"
	"testing"
)

func attached(t *testing.T) (original, file []byte, carried map[string][]byte) {
	t.Helper()
	parts, err := Parts(map[string]string{"k": "v"}, []Tensor{
		{"z", "F32", []int{1}, []byte{1, 2, 3, 4}}, {"a", "I8", []int{3}, []byte{5, 6, 7}}})
	if err != nil {
		t.Fatal(err)
	}
	original = bytes.Join(parts, nil)
	carried = map[string][]byte{"one": []byte("odd"), "two": []byte("8 bytes.")}
	if file, err = Attach(original, carried); err != nil {
		t.Fatal(err)
	}
	return original, file, carried
}

func TestDetachUndoesAttach(t *testing.T) {
	original, file, carried := attached(t)
	back, got, err := Detach(file)
	if err != nil || !bytes.Equal(back, original) || !maps.EqualFunc(got, carried, bytes.Equal) {
		t.Fatalf("got %q, %q, %v", back, got, err)
	}
	for _, part := range [][]byte{back, got["one"], got["two"]} {
		if at := cap(file) - cap(part); at%8 != 0 {
			t.Errorf("%q begins at %d", part, at)
		}
	}
	f, err := Read(file)
	if err != nil || f.Metadata["k"] != "v" || ByName(f.Tensors)["a"].Body[0] != 5 {
		t.Errorf("other programs read %v, %v", f, err)
	}
	if _, err := Attach(file, carried); err == nil {
		t.Error("attached twice")
	}
	if back, got, err := Detach(original); !bytes.Equal(back, original) || got != nil || err != nil {
		t.Errorf("a plain file gives %q, %q, %v", back, got, err)
	}
}

func TestDetachRefusesHeadersThatDiffer(t *testing.T) {
	_, file, _ := attached(t)
	if _, _, err := Detach(bytes.Replace(file, []byte(`"v"`), []byte(`"w"`), 1)); err == nil {
		t.Error("the outer header says what the inner one does not")
	}
	for i := range file { // no corruption may cause a panic
		damaged := bytes.Clone(file)
		damaged[i]++
		_, _, _ = Detach(damaged)
	}
}
