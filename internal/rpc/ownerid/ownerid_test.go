package ownerid

import (
	"bytes"
	"strings"
	"testing"
)

func TestAnIDTravelsSaltedAtOneSize(t *testing.T) {
	for _, id := range []string{"7", "anna-1984", strings.Repeat("x", maxIDLength)} {
		a, _ := Pack(" " + id + "\r\n")
		b, _ := Pack(id)
		if got, err := Unpack(a); got != id || err != nil || len(a) != packedSize || bytes.Equal(a, b) {
			t.Errorf("%q comes back as %q from %d bytes, %v", id, got, len(a), err)
		}
	}
	for _, id := range []string{"", " ", "anna\nbo", "anna" + strings.Repeat("x", maxIDLength)} {
		if _, err := Pack(id); err == nil || strings.Contains(err.Error(), "anna") {
			t.Errorf("%q: %v", id, err)
		}
	}
	for _, b := range [][]byte{nil, make([]byte, packedSize), make([]byte, packedSize+1)} {
		if _, err := Unpack(b); err == nil {
			t.Errorf("%d zeros are an id", len(b))
		}
	}
}
