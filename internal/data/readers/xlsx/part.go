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

// part reads one XML file (a part) of the workbook's zip archive, token by token.
type part struct {
	limit *grid.Bounded // limits the size of a single XML token
	xml   *xml.Decoder
	depth int

	start, end string // name of the element that the current token starts or ends
	attrs      []xml.Attr
	text       []byte
}

// open opens one XML file of the workbook's zip archive. The uncompressed size that the archive
// declares for the file counts towards the limit on decompressed bytes. That size can be trusted,
// because archive/zip never decompresses more.
func (r *Reader) open(name string) (*part, error) {
	f := r.parts[name]
	if f == nil {
		return nil, grid.ErrDamaged
	}
	if err := r.file.Allowance.Spend(int64(min(f.UncompressedSize64, math.MaxInt64))); err != nil {
		return nil, err
	}
	in, err := f.Open() // the reader holds no resources, so it need not be closed
	if err != nil {
		return nil, damaged(err)
	}
	p := &part{limit: grid.NewBounded(in, grid.MaxRow, grid.ErrLongRow)}
	p.xml = xml.NewDecoder(bufio.NewReader(p.limit))
	return p, nil
}

func damaged(cause error) error { return fmt.Errorf("%w (%.80v)", grid.ErrDamaged, cause) }

// ended returns nil if err is io.EOF, which is the normal end of an XML file. It returns other
// errors unchanged.
func ended(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// next reads the next token. It returns io.EOF only after all elements are closed and the checksum
// has been verified.
func (p *part) next() error {
	p.start, p.end, p.attrs, p.text = "", "", nil, nil
	p.limit.NextRecord()
	token, err := p.xml.RawToken()
	switch {
	case errors.Is(err, grid.ErrLongRow):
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

// Limits of one metadata file. Excel allows 65,490 cell styles, each with a few elements.
const (
	maxPartBytes    = 64 << 20
	maxPartElements = 1 << 20
)

// each reads a metadata file of the workbook, such as the styles or the list of sheets, and calls
// the callback for every XML token.
func (r *Reader) each(name string, see func(*part)) error {
	const tooLarge = "the workbook's part %.80q has more than %d %s; copy the values to a new " +
		"workbook, or save them as CSV UTF-8"
	// Callers keep data from this XML file in memory, but never more than the size of the file.
	limit := min(r.file.Room.Bytes(), maxPartBytes)
	if f := r.parts[name]; f != nil && f.UncompressedSize64 > uint64(limit) {
		return fmt.Errorf(tooLarge, name, limit>>20, "MiB")
	}
	p, err := r.open(name)
	if err != nil {
		return err
	}
	for elements := 0; elements <= maxPartElements; {
		if err := p.next(); err != nil {
			return ended(err)
		}
		if p.start != "" {
			elements++
		}
		see(p)
	}
	return fmt.Errorf(tooLarge, name, maxPartElements, "elements")
}

// content reads to the end of the XML element that has just started, such as a cell. It returns the
// text of the <t> (text) elements inside it, excluding phonetic hints. If there is no <t> element,
// it returns the text of the <v> (value) element. It also reports whether the element has a
// formula.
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
			// This is the first <t> element. Discard any text read from <v>, because some programs
			// write the same text in both.
			if !inline {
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

// unescape decodes escapes such as _x000D_, which represent characters that XML cannot contain.
func unescape(text string) string {
	if !strings.Contains(text, "_x") {
		return text
	}
	return escapes.ReplaceAllStringFunc(text, func(run string) string {
		var units []uint16
		for ; run != ""; run = run[len("_x000D_"):] {
			unit, _ := strconv.ParseUint(run[2:6], 16, 16) // cannot fail, because the pattern matched
			units = append(units, uint16(unit))
		}
		return string(utf16.Decode(units))
	})
}
