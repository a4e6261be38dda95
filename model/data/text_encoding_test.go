package data

import (
	"io"
	"strings"
	"testing"
)

func TestEncodingSettingSpoilsNoFile(t *testing.T) {
	for _, c := range [][2]string{
		{EncodingWindows, "\ufeffKö"}, {EncodingWindows, "\xff\xfeK\x00\xf6\x00"},
		{EncodingWindows, "K\xf6"}, {EncodingUTF16, "\ufeffKö"},
		{EncodingUTF16, "\x00K\x00\xf6"}, {EncodingUTF16, "K\x00\xf6\x00"},
	} {
		r, err := CSV{Encoding: c[0]}.plain(strings.NewReader(c[1]), "f")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || string(got) != "Kö" {
			t.Errorf("%q: %q, %v", c, got, err)
		}
	}
}
