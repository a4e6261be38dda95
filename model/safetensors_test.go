package model

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/encoding/safetensors"
	"choir.example/model/internal/flat"
)

// someTensors returns tensors of two types, with one to four axes, in file order.
func someTensors() []safetensors.Tensor {
	return []safetensors.Tensor{
		{Name: "a", DType: "F32", Shape: []int{2}, Body: raw.Bytes([]float32{1, 2})},
		{Name: "c", DType: "F32", Shape: []int{1, 2, 1, 1}, Body: raw.Bytes([]float32{3, 4})},
		{Name: "b", DType: "I8", Shape: []int{3, 1}, Body: []byte{5, 6, 7}},
		{Name: "d", DType: "I8", Shape: []int{1, 1, 2}, Body: []byte{8, 9}},
	}
}

func encodeTensors(t testing.TB, meta string, ts []safetensors.Tensor) []byte {
	t.Helper()
	b, err := safetensors.Encode(meta, ts)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestSafetensorsRefuse(t *testing.T) {
	good := encodeTensors(t, "m", someTensors())
	if _, ts, err := decodeCanonical(good); err != nil || len(ts) != 4 ||
		string(ts["d"].Body) != "\x08\x09" {
		t.Fatalf("%v, error %v", ts, err)
	}
	header, body := split(good)
	offsets := func(name string, from, to int) string { // changes a tensor's offsets
		i := strings.Index(header, `"`+name+`":`)
		j := i + strings.Index(header[i:], `"data_offsets"`)
		k := j + strings.Index(header[j:], "}")
		return fmt.Sprintf(`%s"data_offsets":[%d,%d]%s`, header[:j], from, to, header[k:])
	}
	padded := header + strings.Repeat(" ", 8<<20)
	larger := append(binary.LittleEndian.AppendUint64(nil, uint64(len(padded))),
		padded+string(body)...)
	for _, c := range []struct {
		name string
		file []byte
		want string
	}{
		{"overlap within the file", join(offsets("d", 18, 20), body), `tensors "b" and "d" overlap`},
		{"two tensors in one place", join(offsets("c", 0, 8), body), `tensors "a" and "c" overlap`},
		{"order of offsets", join(strings.Replace(offsets("c", 0, 8), "[0,8]", "[8,16]", 1), body),
			"canonical"},
		{"trailing byte", append(slices.Clone(good), 0), "1 extra bytes after the last tensor"},
		{"last byte missing", good[:len(good)-1], "tensor"},
		{"hole between", join(offsets("d", 20, 22), append(slices.Clone(body), 9)),
			`a gap of 1 bytes before tensor "d"`},
		{"duplicate", join(strings.Replace(header, `"a":`,
			`"d":{"dtype":"I8","shape":[1,1,2],"data_offsets":[19,21]},"a":`, 1), body),
			`header: tensor "d" occurs twice`},
		{"other type", join(strings.Replace(header, "I8", "I4", 1), body), `type is "I4"`},
		{"half floats", join(strings.Replace(header, `"F32","shape":[2]`, `"BF16","shape":[4]`, 1), body),
			`type "BF16"`},
		{"header larger than allowed", larger, fmt.Sprintf("the header length is %d bytes", len(padded))},
		{"empty", nil, "0 bytes"},
		{"only a length", binary.LittleEndian.AppendUint64(nil, 0), "header: EOF"},
	} {
		if _, _, err := decodeCanonical(c.file); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", c.name, err, c.want)
		}
	}
}

// Every network that reads a row of features can be written to a file and read again, in float32
// and in int8.
func TestFilesOfArchitectures(t *testing.T) {
	for _, c := range onnxCases(t) {
		n := compile(t, c.spec)
		if len(c.spec.Input) != 1 || n.Outputs() != 1 {
			continue
		}
		schema := numbers(t, n.Inputs())
		if slices.ContainsFunc(n.Tensors(), func(t Tensor) bool { return t.Table }) {
			schema = names(t, n.Inputs())
		}
		sums := make([]int64, schema.StatLen())
		sums[len(sums)-2] = 1
		statistics, err := schemas.NewStatistics(schema, sums)
		if err != nil {
			t.Fatal(err)
		}
		m := &Model{Name: c.name, Variant: "float32", Network: n, Schema: schema, Statistics: statistics,
			Params: n.Initial(1)}
		q := *m
		q.Variant, q.Params = "int8", nil
		if q.Quantised, err = Quantise(n, m.Params); err != nil {
			t.Fatal(err)
		}
		for _, m := range []*Model{m, &q} {
			file := encode(t, m)
			again, err := Decode(file)
			if err != nil {
				t.Errorf("%s, %s: %v", c.name, m.Variant, err)
				continue
			}
			if !bytes.Equal(encode(t, again), file) || !sameSpec(again.Network.Spec(), c.spec) {
				t.Errorf("%s, %s: came back as %+v", c.name, m.Variant, again.Network.Spec())
			}
		}
	}
}

// names returns a schema with the given number of columns of ids below 10.
func names(t testing.TB, features int) *schemas.Schema {
	t.Helper()
	s := numbers(t, features)
	for i := range features {
		s.Columns[i].Kind, s.Columns[i].Min, s.Columns[i].Max = schemas.ID, 1, 9
	}
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	return s
}

// numbers returns a schema with the given number of numeric features.
func numbers(t testing.TB, features int) *schemas.Schema {
	t.Helper()
	s := &schemas.Schema{Name: "numbers", Label: "label", Unit: "row"}
	for i := range features {
		s.Columns = append(s.Columns, schemas.Column{Name: fmt.Sprint("x", i),
			Kind: schemas.Numeric, Max: 1})
	}
	s.Columns = append(s.Columns, schemas.Column{Name: "label", Kind: schemas.Boolean})
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	return s
}

// A file is accepted only if it has the canonical layout that choir writes: one tensor after
// another, with each byte belonging to exactly one tensor.
func FuzzSafetensors(f *testing.F) {
	good := encodeTensors(f, "m", someTensors())
	header, body := split(good)
	f.Add(good)
	f.Add(encodeTensors(f, "", nil))
	f.Add(join(strings.Replace(header, "[0,8]", "[8,16]", 1), body))
	f.Add(join(strings.Replace(header, `"a":`, `"b":`, 1), body))
	f.Fuzz(func(t *testing.T, b []byte) {
		meta, ts, err := decodeCanonical(b)
		if err != nil {
			return
		}
		var list []safetensors.Tensor
		size := 0
		for _, x := range ts {
			if size := map[string]int{"F32": 4, "I8": 1, "U8": 1}[x.DType]; len(x.Body) != flat.NumElements(x.Shape)*size {
				t.Fatalf("%s: %d bytes of shape %v", x.Name, len(x.Body), x.Shape)
			}
			size += len(x.Body)
			list = append(list, x)
		}
		if again := encodeTensors(t, meta, list); !bytes.Equal(again, b) || size > len(b) {
			t.Fatalf("%q became %q", b, again)
		}
	})
}

func decodeCanonical(b []byte) (string, map[string]safetensors.Tensor, error) {
	f, err := safetensors.Read(b)
	if err != nil {
		return "", nil, err
	}
	return f.Metadata[safetensors.Key], safetensors.ByName(f.Tensors), f.CheckCanonical()
}
