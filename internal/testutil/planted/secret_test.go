package planted

import (
	"encoding/binary"
	"fmt"
	"math"
	"testing"
)

func TestSecretIsFound(t *testing.T) {
	s := Secret{"a string", "a category",
		map[string]float64{"the number": 1234.5678901234567, "its root": 35.13641828820144}}
	hidden := fmt.Sprintf("xx%sxx%vxx%vxx%s", s.text, s.numbers["the number"],
		float32(s.numbers["its root"]), s.category)
	hidden += string(binary.LittleEndian.AppendUint64(nil, math.Float64bits(s.numbers["its root"])))
	if got := s.Find([]byte(hidden), false); len(got) != 5 {
		t.Errorf("found %v", got)
	}
	hidden = string(binary.BigEndian.AppendUint32(nil,
		math.Float32bits(float32(s.numbers["the number"])))) + s.category
	if got := s.Find([]byte(hidden), true); len(got) != 1 {
		t.Errorf("found %v", got)
	}
	if got := s.Find([]byte("nothing here"), true); len(got) != 0 {
		t.Errorf("found %v", got)
	}
}
