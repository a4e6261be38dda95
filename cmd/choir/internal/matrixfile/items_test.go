package matrixfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

func oneRowOfNumPy(values ...float32) string {
	header := fmt.Sprintf("{'shape': (1, %d), 'fortran_order': False, 'descr': '<f4'}", len(values))
	file := binary.LittleEndian.AppendUint16([]byte(numPyMagic+"\x01\x00"), uint16(len(header)))
	file, _ = binary.Append(append(file, header...), binary.LittleEndian, values)
	return string(file)
}

func TestItemsAreReadOrRefusedWithAHint(t *testing.T) {
	numbered := &schemas.Column{Name: "item", Kind: schemas.ID, Min: 1, Max: 9}
	three := &schemas.Column{Name: "item", Kind: schemas.ID, Min: 1, Max: 3}
	named := &schemas.Column{Name: "item", Kind: schemas.ID, Min: 1, Max: 4,
		Categories: []string{"oat milk", "22720", "1.5", "16777216"}}
	for _, c := range []struct {
		label      *schemas.Column
		file, want string
	}{
		{numbered, "7,2,0.5,0.25", "[{[7 2] [0.5 0.25]}]"},
		{numbered, "0.5,0.25,7,2", "[{[7 2] [0.5 0.25]}]"},
		{numbered, "2,7,1,30", "[{[7 2] [30 1]}]"},
		{numbered, "2,7,3,1", "[{[2 7] [3 1]}]"},
		{numbered, "7.0e+00,2.0e+00,-1.5,-2", "[{[7 2] [-1.5 -2]}]"},
		{numbered, "a,b,c,d\n7,0,0.5,-inf", "[{[7] [0.5]}]"},
		{numbered, "0,1,2,3\n7,,0.5,", "[{[7] [0.5]}]"},
		{numbered, "0,1,0,1\n7,2,0.5,0.25", "[{[7 2] [0.5 0.25]}]"},
		{numbered, oneRowOfNumPy(7, 2, .5, .25), "[{[7 2] [0.5 0.25]}]"},
		{three, "0,0.2,0.3,0.5", "[{[3 2 1] [0.5 0.3 0.2]}]"},
		{three, "-inf,-inf,1.5,2", "[{[3 2] [2 1.5]}]"},
		{three, "3,1,0.5,0.25", "[{[3 1] [0.5 0.25]}]"},
		{named, "1.5,oat milk,22720.0,3,2,1", "[{[3 1 2] [3 2 1]}]"},
		{named, oneRowOfNumPy(22720, .5), "[{[2] [0.5]}]"},

		{named, oneRowOfNumPy(16777217, .5), `no item "16777216"`},
		{named, "1,0.5", `no item "1"; write a CSV file with the item names`},
		{numbered, "0,2,0.5,0.25", `row 1: the schema has no item "0"; write the item numbers`},
		{numbered, "2,7,1,3", "only items; expected a score"},
		{numbered, oneRowOfNumPy(4, 9, 2, 1, 7, 0), "only items"},
		{numbered, "10,0.5", `no item "10"`},
		{numbered, "tea,0.5", `no item "tea"`},
		{numbered, "2,2,0.5,0.25", "appears twice"},
		{numbered, "2,nan", `score "nan" is not a finite number`},
		{numbered, "2,-inf", "no item has a score"},
		{numbered, "0,7,2,0.5,0.25", "each row has 5 values; expected k items"},
		{numbered, "7,0.5,2,0.25", "each row has 4 values; expected k items"},
		{numbered, "7,0.5\n7,0.5", "predictions for 2 rows; expected 1"},
		{numbered, "", "predictions for 0 rows; expected 1"},
		{&schemas.Column{Name: "item", Kind: schemas.ID, Hashed: true}, "1,1", "hashed"},
	} {
		all, err := parseItems([]byte(c.file), c.label, 1)
		got := fmt.Sprint(all)
		if hinted := (*usererr.Hinted)(nil); errors.As(err, &hinted) {
			got = err.Error() + "; " + hinted.Hint
		} else if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q: %s, want %s", c.file, got, c.want)
		}
	}
}
