package parse

import (
	"io"
	"strings"
	"testing"

	"choir.example/internal/data/dialects"
)

func TestEncodingSettingSpoilsNoFile(t *testing.T) {
	for _, c := range [][2]string{
		{dialects.EncodingWindows, "\ufeffKö"}, {dialects.EncodingWindows, "\xff\xfeK\x00\xf6\x00"},
		{dialects.EncodingWindows, "K\xf6"}, {dialects.EncodingUTF16, "\ufeffKö"},
		{dialects.EncodingUTF16, "\x00K\x00\xf6"}, {dialects.EncodingUTF16, "K\x00\xf6\x00"},
	} {
		r, err := Parser{Config: Config{Encoding: c[0]}}.OpenText(strings.NewReader(c[1]), "f")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || string(got) != "Kö" {
			t.Errorf("%q: %q, %v", c, got, err)
		}
	}
}
