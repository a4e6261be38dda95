package modelcompress

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/matrixfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

func npy(header string, values any) string {
	header = "{'descr': " + header + ", }   \n"
	file := binary.LittleEndian.AppendUint16([]byte("\x93NUMPY\x01\x00"), uint16(len(header)))
	file, _ = binary.Append(append(file, header...), binary.LittleEndian, values)
	return string(file)
}

func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestReadOutputs(t *testing.T) {
	yes, number := schemas.Column{Kind: schemas.Boolean}, schemas.Column{Kind: schemas.Numeric,
		Min: 5, Max: 50}
	abc := schemas.Column{Kind: schemas.Category, Categories: []string{"a", "b", "c"}}
	digits := schemas.Column{Kind: schemas.Category, Categories: []string{"3", "5"}}
	const plain, turned = "'<f4', 'fortran_order': False, ", "'<f8', 'fortran_order': True, "
	for _, c := range []struct {
		label              schemas.Column
		file, scores, want string
	}{
		{yes, "2\n-1\n", "", "[[2.0] [-1.0]]"},
		{yes, "p\n0.5\n0.9\n", "", "[[0.0] [2.2]]"},
		{yes, "0.5\n0.9\n", "logits", "[[0.5] [0.9]]"},
		{yes, "0,1\n0.5,0.5\n0,1\n", "", "[[0.0] [13.8]]"},
		{yes, "true,false\n3,1\n1,2\n", "", "[[2.0] [-1.0]]"},
		{digits, "5,3\n7,8\n1,2\n", "", "[[8.0 7.0] [2.0 1.0]]"},
		{digits, "2\n-1\n", "", "[[0.0 2.0] [0.0 -1.0]]"},
		{abc, "\ufeffc,a,b\r\n3,1,2\r\n6,4,5\r\n", "", "[[1.0 2.0 3.0] [4.0 5.0 6.0]]"},
		{abc, npy(plain+"'shape': (2, 3)", []float32{1, 2, 3, 4, 5, 6}), "",
			"[[1.0 2.0 3.0] [4.0 5.0 6.0]]"},
		{abc, npy(turned+"'shape': (2, 3)", []float64{1, 4, 2, 5, 3, 6}), "",
			"[[1.0 2.0 3.0] [4.0 5.0 6.0]]"},
		{number, npy(plain+"'shape': (2,)", []float32{7, 9}), "", "[[7.0] [9.0]]"},

		{yes, "", "", "no rows"},
		{yes, "1\n", "", "outputs for 1 rows; expected 2"},
		{yes, "1\n2\n3\n", "", "outputs for 3 rows; expected 2"},
		{yes, "1\nNaN\n", "", "row 2 has a value that is not finite"},
		{yes, "1\nyes\n", "", `line 2: "yes" is not a number`},
		{yes, "1\n1,2\n", "", "wrong number of fields"},
		{yes, "1\n2\n", "probabilities", "row 2 has a value outside the range 0 to 1"},
		{abc, "1\n2\n", "", "each row has 1 outputs, but label y has 3 classes"},
		{abc, "a,b,x\n1,2,3\n1,2,3\n", "", "names only 2 of the 3 classes"},
		{abc, "1,0,0\n.5,.5,.5\n", "", "row 2 do not sum to 1"},
		{number, "0.1\n-0.3\n", "", "2 of 2 outputs are outside the range"},
		{number, "0,7\n1,8\n", "", "is a single number"},
		{abc, npy(plain+"'shape': (999999999, 3)", []float32{1}), "", "its declared shape"},
		{abc, npy(plain+"'shape': (2, 3, 1)", []float32{1}), "", "one or two dimensions"},
		{abc, npy("'|O', 'fortran_order': False, 'shape': (2,)", []byte{1}), "", `type "|O"`},
		{abc, "\x93NUMPY\x01\x00\xff\xff{'de", "", "unexpected EOF"},
	} {
		c.label.Name = "y"
		s := &schemas.Schema{Label: "y", Columns: []schemas.Column{c.label}}
		rows := []schemas.Row{{math.NaN()}, {math.NaN()}}
		var got [][]float32
		outputs, err := matrixfile.Read(write(t, "t", c.file))
		if err == nil {
			r := Recorded{Schema: s, Outputs: outputs, Scores: ScoreKind(c.scores)}
			got, err = r.targets("t", rows)
		}
		if err == nil && fmt.Sprintf("%.1f", got) != c.want ||
			err != nil && !(strings.Contains(err.Error(), c.want) && errors.As(err, new(*usererr.Hinted))) {
			t.Errorf("%q: %.1f, %v; want %s, and a hint with an error", c.file, got, err, c.want)
		}
	}
}
