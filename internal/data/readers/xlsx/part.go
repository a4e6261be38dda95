package xlsx

import (
	"bufio"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"

	"choir.example/internal/data/readers/grid"
)

// part reads an XML file of the archive, token by token.
type part struct {
	limit io.LimitedReader // on the bytes of one token
	xml   *xml.Decoder
	depth int

	start, end string // name of the element that the present token starts or ends
	attrs      []xml.Attr
	text       []byte
}

// open counts a part against the file's allowance. archive/zip unpacks no more than it claims.
func (r *Reader) open(name string) (*part, error) {
	f := r.parts[name]
	if f == nil {
		return nil, grid.ErrDamaged
	}
	if err := r.file.Allowance.Spend(int64(min(f.UncompressedSize64, math.MaxInt64))); err != nil {
		return nil, err
	}
	in, err := f.Open() // holds nothing that needs Close
	if err != nil {
		return nil, damaged(err)
	}
	p := &part{limit: io.LimitedReader{R: in}}
	p.xml = xml.NewDecoder(bufio.NewReader(&p.limit))
	return p, nil
}

func damaged(cause error) error { return fmt.Errorf("%w (%.80v)", grid.ErrDamaged, cause) }

// ended returns nil for the proper end of a part.
func ended(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// next reads a token. It returns io.EOF only outside all elements, after the checksum was verified.
func (p *part) next() error {
	p.start, p.end, p.attrs, p.text, p.limit.N = "", "", nil, nil, grid.MaxRow
	token, err := p.xml.RawToken()
	switch {
	case p.limit.N == 0:
		return grid.ErrLongRow
	case errors.Is(err, io.EOF) && p.depth == 0:
		return io.EOF
	case err != nil:
		return damaged(err)
	}
	switch t := token.(type) {
	case xml.StartElement:
		p.start, p.attrs, p.depth = t.Name.Local, t.Attr, p.depth+1
	case xml.EndElement:
		p.end, p.depth = t.Name.Local, p.depth-1
	case xml.CharData:
		p.text = t
	}
	if p.depth < 0 {
		return grid.ErrDamaged
	}
	return nil
}

// attr returns an attribute of the element that has just started.
func (p *part) attr(name string) string {
	for _, a := range p.attrs {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}

// each calls see for each token of a part that describes the workbook.
func (r *Reader) each(name string, see func(*part)) error {
	// What is kept of such a part is smaller than the part.
	if f := r.parts[name]; f != nil && f.UncompressedSize64 > uint64(r.file.Room.Bytes()) {
		return fmt.Errorf("its part %.80q needs more than the %d MiB that the reader may use; "+
			"copy the values to a new workbook, or save them as CSV UTF-8", name, r.file.Room.Bytes()>>20)
	}
	p, err := r.open(name)
	for err == nil {
		if err = p.next(); err == nil {
			see(p)
		}
	}
	return ended(err)
}

// content reads to the end of the element that has just started. It returns the text of the
// elements t in it, without phonetic hints, or else that of v; and whether there is a formula.
func (p *part) content() (text string, formula bool, err error) {
	var all []byte
	var inText, phonetic, inline bool
	for depth := p.depth; p.depth >= depth; {
		if err := p.next(); err != nil {
			return "", false, err
		}
		switch {
		case p.start == "rPh", p.end == "rPh":
			phonetic = p.start != ""
		case p.start == "t" && !phonetic:
			if !inline { // some programs write the text in v as well
				all = all[:0]
			}
			inText, inline = true, true
		case p.start != "", p.end != "":
			inText, formula = p.start == "v" && !inline, formula || p.start == "f"
		case inText:
			if all = append(all, p.text...); len(all) > grid.MaxRow {
				return "", false, grid.ErrLongRow
			}
		}
	}
	return unescape(string(all)), formula, nil
}

var escapes = regexp.MustCompile(`(?:_x[0-9A-Fa-f]{4}_)+`)

// unescape reads characters that XML cannot hold, such as _x000D_.
func unescape(text string) string {
	if !strings.Contains(text, "_x") {
		return text
	}
	return escapes.ReplaceAllStringFunc(text, func(run string) string {
		var units []uint16
		for ; run != ""; run = run[len("_x000D_"):] {
			unit, _ := strconv.ParseUint(run[2:6], 16, 16) // the pattern has matched
			units = append(units, uint16(unit))
		}
		return string(utf16.Decode(units))
	})
}
