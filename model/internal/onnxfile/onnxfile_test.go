package onnxfile

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"choir.example/internal/testutil/tier"

	"google.golang.org/protobuf/encoding/protowire"
)

// message encodes a protobuf message from pairs of a field number and a value (an int, an int64, a
// string or bytes).
func message(pairs ...any) (b []byte) {
	for pair := range slices.Chunk(pairs, 2) {
		number := protowire.Number(pair[0].(int))
		switch v := reflect.ValueOf(pair[1]); v.Kind() {
		case reflect.String:
			b = protowire.AppendString(protowire.AppendTag(b, number, protowire.BytesType), v.String())
		case reflect.Slice:
			b = protowire.AppendBytes(protowire.AppendTag(b, number, protowire.BytesType), v.Bytes())
		default:
			b = protowire.AppendTag(b, number, protowire.VarintType)
			b = protowire.AppendVarint(b, uint64(v.Int()))
		}
	}
	return b
}

// fileOf returns an ONNX model whose graph has the given fields and one output.
func fileOf(graph ...any) []byte {
	return message(7, message(append(graph, 12, message(1, "y"))...), 8, message(1, "ai.onnx", 2, 20))
}

func floatBytes(list ...float32) (b []byte) {
	for _, x := range list {
		b = binary.LittleEndian.AppendUint32(b, math.Float32bits(x))
	}
	return b
}

func outside(name, location string, count int, more ...any) []byte {
	return message(append([]any{8, name, 1, count, 2, Float, 14, 1,
		13, message(1, "location", 2, location)}, more...)...)
}

var (
	beside  = fstest.MapFS{"m.data": {Data: floatBytes(1, 2, 3)}, "folder/x": {}}
	example = fileOf(
		11, message(1, "x", 2, message(1, message(1, Float, 2, message(
			1, message(2, "rows"), 1, message(1, 2))))),
		11, message(1, "w"),
		5, outside("w", "m.data", 2, 13, message(1, "offset", 2, "4")),
		1, message(4, "Constant", 2, "k", 5, message(1, "value_ints", 20, KindInts, 8, -1, 8, 5)),
		1, message(4, "Op", 1, "x", 1, "", 2, "y", 5, message(1, "zero", 20, KindInt),
			5, message(1, "mode", 20, KindString, 4, "on")))
)

func TestRead(t *testing.T) {
	g, err := Read(example, beside)
	if err != nil {
		t.Fatal(err)
	}
	n := &g.Nodes[0]
	for i, pair := range [][2]any{
		{g.Inputs, []Value{{"x", Float, []int{DynamicDim, 2}}}},
		{g.Opsets, map[string]int64{"": 20}},
		{g.Constants["w"].Floats, []float32{2, 3}},
		{g.Constants["k"].Ints, []int64{-1, 5}},
		{len(g.Nodes), 1},
		{n.Inputs, []string{"x", ""}},
		{[]int64{n.Int("zero", 7), n.Int("absent", 7)}, []int64{0, 7}},
		{n.Text("mode", ""), "on"},
	} {
		if !reflect.DeepEqual(pair[0], pair[1]) {
			t.Errorf("%d: got %v, want %v", i, pair[0], pair[1])
		}
	}
}

func TestElementsAreConverted(t *testing.T) {
	for _, c := range []struct {
		of   Type
		raw  []byte
		want Tensor
	}{
		{Float16, []byte{0, 0xc1, 1, 0}, Tensor{Floats: []float32{-2.5, 1. / (1 << 24)}}},
		{Float16, []byte{0xff, 0x7b, 0, 0x7c}, Tensor{Floats: []float32{65504, float32(math.Inf(1))}}},
		{BFloat16, []byte{0x20, 0xc0, 0, 0}, Tensor{Floats: []float32{-2.5, 0}}},
		{Int8, []byte{255, 127}, Tensor{Ints: []int64{-1, 127}}},
		{Uint8, []byte{255, 127}, Tensor{Ints: []int64{255, 127}}},
		{Int32, []byte{254, 255, 255, 255, 0, 1, 0, 0}, Tensor{Ints: []int64{-2, 256}}},
	} {
		g, err := Read(fileOf(5, message(8, "w", 1, 2, 2, c.of, 9, c.raw)), nil)
		if err != nil {
			t.Fatal(err)
		}
		c.want.Type, c.want.Shape = c.of, []int{2}
		if !reflect.DeepEqual(*g.Constants["w"], c.want) {
			t.Errorf("got %v, want %v", g.Constants["w"], c.want)
		}
	}
}

func refused(t *testing.T, file []byte, dir fs.FS, want string) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := Read(file, dir)
	runtime.ReadMemStats(&after)
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error %v, want one with %q", err, want)
	}
	if used := after.TotalAlloc - before.TotalAlloc; used > 1<<20+200*uint64(len(file)) {
		t.Errorf("%v: allocated %d bytes for a file of %d", err, used, len(file))
	}
}

func TestDamagedFilesAreRefused(t *testing.T) {
	for n := range len(example) {
		if _, err := Read(example[:n], beside); !errors.Is(err, errMalformed) {
			t.Errorf("the first %d bytes: %v", n, err)
		}
	}
	one := message(8, "w", 2, Float, 9, floatBytes(1))
	refused(t, []byte("version https://git-lfs.github.com/spec/v1\n"), nil, "not an ONNX file")
	refused(t, fileOf(5, one, 5, one), nil, `constant "w"`)
	refused(t, fileOf(5, message(8, "w", 1, 1<<26, 2, Float, 9, floatBytes(1))), nil, "damaged")
	refused(t, fileOf(5, message(8, "w", 1, -1, 2, Float)), nil, "damaged")
	refused(t, fileOf(5, message(8, "w", 1, 1<<28, 1, 1<<28, 1, 1<<8, 2, Float)), nil, "too large")
	refused(t, fileOf(5, message(8, "w", 2, 14)), nil, "type 14")
	refused(t, fileOf(15, ""), nil, "sparse")
	refused(t, fileOf(slices.Repeat([]any{12, ""}, maxEntries)...), nil, "more than 65536")
}

func TestAnOversizedFileIsRefusedUnread(t *testing.T) {
	if _, err := Read(make([]byte, MaxBytes+1), nil); !errors.Is(err, errTooLarge) {
		t.Error(err)
	}
}

func TestExternalDataMustFitTheirFile(t *testing.T) {
	for want, tensors := range map[string][]any{
		"too short":          {5, outside("w", "m.data", 1<<26)},
		"too large":          {5, outside("w", "m.data", 1<<28)},
		"is too short":       {5, outside("v", "m.data", 2), 5, outside("w", "m.data", 2)},
		"not a regular file": {5, outside("w", "folder", 0)},
		"copy this file":     {5, outside("w", "gone", 1)},
		"damaged":            {5, outside("w", "m.data", 1, 13, message(1, "offset", 2, "-4"))},
		"is damaged":         {5, outside("w", "m.data", 1, 13, message(1, "length", 2, "8"))},
	} {
		refused(t, fileOf(tensors...), beside, want)
	}
	refused(t, example, nil, "external_data=False")
}

func TestExternalDataMustLieInTheFolder(t *testing.T) {
	above := t.TempDir()
	folder, other := filepath.Join(above, "model"), filepath.Join(above, "other")
	err := errors.Join(os.Mkdir(folder, 0o700), os.WriteFile(other, floatBytes(1), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	root, err := os.OpenRoot(folder)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	for _, location := range []string{"../other", "a/../../other", other, `..\other`, "C:other", ""} {
		refused(t, fileOf(5, outside("w", location, 1)), root.FS(), "outside the model's directory")
	}
	if err := os.Symlink("../other", filepath.Join(folder, "link")); err != nil {
		tier.Unsupported(t, "%v", err)
	}
	refused(t, fileOf(5, outside("w", "link", 1)), root.FS(), "escapes")
}

func FuzzRead(f *testing.F) {
	f.Add(example)
	f.Add(fileOf(5, message(8, "w", 1, 2, 2, Float16, 5, 1, 5, 2),
		1, message(4, "Op", 2, "y", 5, message(1, "t", 20, KindTensor, 5, message(2, String, 6, "a")))))
	f.Fuzz(func(t *testing.T, file []byte) {
		original := slices.Clone(file)
		g, err := Read(file, beside)
		if !slices.Equal(file, original) {
			t.Fatal("Read changed the file")
		}
		if err != nil {
			return
		}
		for name, c := range g.Constants {
			count := 1
			for _, length := range c.Shape {
				count *= length
			}
			if c.Len() != count || count > 0 && c.Type.IsFloat() != (c.Floats != nil) {
				t.Errorf("%s: %+v", name, c)
			}
		}
	})
}
