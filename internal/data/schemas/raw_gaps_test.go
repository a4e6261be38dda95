package schemas

import (
	"fmt"
	"slices"
	"testing"
)

func TestAModelsOwnValuesForGaps(t *testing.T) {
	plain, rows := rawStatistics(t, InputsRaw)
	blob := WithGaps(plain, map[string]float32{"price": -1, "day": 3, "new": .25}).Encode()
	own, err := DecodeStatistics(plain.schema, blob)
	if err != nil {
		t.Fatal(err)
	}
	x, _ := own.Matrix(rows[3:])
	if fmt.Sprint(x) != "[-1 3 0.25 0]" {
		t.Errorf("a row of gaps has the features %v", x)
	}
	if _, x, _, _ = own.Standardised(x, nil); !slices.Equal(x[1:], make([]float32, 5)) {
		t.Errorf("a student gets %v, want no category and no boolean", x)
	}
	if blob[0] != 3 || WithGaps(plain, nil).Encode()[0] != 2 || plain.Encode()[0] != 2 {
		t.Error("only statistics with values for gaps have version 3")
	}
	beyond := WithGaps(plain, nil)
	beyond.columns[2].gap = new(float32(4))
	for _, bad := range [][]byte{beyond.Encode(), blob[:len(blob)-1],
		slices.Concat([]byte{3}, plain.Encode()[1:], []byte{0})} {
		if _, err := DecodeStatistics(plain.schema, bad); err == nil {
			t.Errorf("%v is read", bad)
		}
	}
}
