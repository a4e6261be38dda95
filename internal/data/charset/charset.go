// Package charset finds text encodings by the names of the WHATWG Encoding Standard, which web
// browsers use.
package charset

import (
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"

	"choir.example/internal/data/dialects"
)

// Name returns the name under which tables save an encoding, such as shift_jis for "SJIS". It
// returns "" if the label names no encoding.
func Name(label string) string {
	if strings.EqualFold(label, "cp932") { // Python's name, which the standard lacks
		label = "ms932"
	}
	e, err := htmlindex.Get(label)
	if err != nil || e == encoding.Replacement { // a stand-in that decodes nothing
		return ""
	}
	switch name, _ := htmlindex.Name(e); name {
	case "utf-16le", "utf-16be":
		return dialects.EncodingUTF16
	case "gb18030":
		return dialects.EncodingGBK
	default:
		return name
	}
}

// Get returns the encoding with a name that [Name] returned. It returns nil for UTF-8, which needs
// no conversion, and for an unknown name. UTF-16 is little-endian and ignores byte-order marks.
func Get(name string) encoding.Encoding {
	switch name {
	case dialects.EncodingUTF8:
		return nil
	case dialects.EncodingGBK:
		name = "gb18030" // the standard reads GBK as this superset, but x/text does not
	}
	e, _ := htmlindex.Get(name)
	return e
}
