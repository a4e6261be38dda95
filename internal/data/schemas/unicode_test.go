package schemas

import (
	"testing"

	"golang.org/x/text/encoding/charmap"
)

func TestWindows1252(t *testing.T) {
	for b := range 256 {
		want := string(charmap.Windows1252.DecodeByte(byte(b)))
		if got := fromWindows1252(string([]byte{byte(b)})); got != want {
			t.Errorf("%#x is %q, want %q", b, got, want)
		}
	}
}
