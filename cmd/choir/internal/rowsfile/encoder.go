package rowsfile

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/hub"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/usererr"
)

// nonASCIINote is the note for a text column in which at least 10% of the letters are not ASCII.
const nonASCIINote = "many letters are not ASCII"

// encoderAdvice returns the comment that an inferred schema file shows next to a text column
// without an encoder. The comment recommends the multilingual encoder if any text column appears
// not to be English, because --encoder applies to all text columns.
func encoderAdvice(d *infer.Draft) string {
	name := hub.Supported[0]
	for _, note := range d.Notes {
		if strings.Contains(note, nonASCIINote) {
			name = hub.Multilingual
		}
	}
	return "hashed n-grams; a pretrained encoder needs fewer rows to learn: --encoder " + name
}

// noteLanguages adds nonASCIINote to each text column of a draft that has many non-ASCII letters.
// It examines only the first rows of the file.
func noteLanguages(d *infer.Draft, format readers.Format, file io.ReadSeeker, how readers.CSV) {
	const sample = 1000
	s := *d.Schema
	s.Columns = slices.Clone(s.Columns)
	texts := map[string]*letterCounts{}
	for i := range s.Columns {
		if c := &s.Columns[i]; hashesText(*c) && !strings.Contains(d.Notes[c.Name], nonASCIINote) {
			c.Keep, texts[c.Name] = true, &letterCounts{}
		}
	}
	if len(texts) == 0 {
		return
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return
	}
	rows := 0
	// Schema inference has already validated the file, so an error here only shortens the sample.
	_, _ = format.Read(file, "", &s, how, func(_ int, row schemas.Row) error {
		for name, seen := range texts {
			from, to := s.Place(name)
			seen.add(textvalue.TextOf(row[from:to]))
		}
		if rows++; rows >= sample {
			return errors.New("the sample is full")
		}
		return nil
	})
	for name, seen := range texts {
		if seen.nonASCII > 0 && 10*seen.nonASCII >= seen.all {
			d.Notes[name] = strings.TrimPrefix(d.Notes[name]+"; "+nonASCIINote, "; ")
		}
	}
}

// letterCounts counts the letters in texts: all letters, and non-ASCII letters.
type letterCounts struct{ all, nonASCII int }

func (l *letterCounts) add(text string) {
	for _, r := range text {
		if !unicode.IsLetter(r) {
			continue
		}
		l.all++
		if r > unicode.MaxASCII {
			l.nonASCII++
		}
	}
}

// isTextInput reports whether a model reads the column as a text, which a search term is not.
func isTextInput(c schemas.Column) bool { return c.Kind == schemas.Text && !c.Search }

func hashesText(c schemas.Column) bool { return isTextInput(c) && c.Encoder == "" && !c.Keep }

// errNoText is returned if --encoder is set but the schema has no text column.
var errNoText = usererr.WithHint(
	errors.New("--encoder requires a text column, but the schema has none"),
	"omit --encoder, or declare the column in the schema as {name: NAME, kind: text}")

// setEncoder makes every text column in s use the named encoder instead of hashed n-grams. It does
// nothing if `name` is empty.
//
// The user may expect the encoder to apply to all columns. If there are non-text columns besides
// the label, setEncoder therefore prints a note that lists the encoded columns.
func setEncoder(t *cli.Terminal, s *schemas.Schema, name string) error {
	if name == "" {
		return nil
	}
	var texts []string
	for i := range s.Columns {
		if c := &s.Columns[i]; isTextInput(*c) {
			c.Encoder, texts = name, append(texts, c.Name)
			c.Length, c.Buckets, c.Words, c.Characters = 0, 0, 0, 0
		}
	}
	if len(texts) == 0 {
		return errNoText
	}
	if len(texts)+1 < len(s.Columns)+len(s.Ignore) {
		fmt.Fprintf(t.Err, "note: the encoder is applied only to %s; to encode another column, set "+
			"kind: text and encoder for that column in the schema\n", strings.Join(texts, " and "))
	}
	return s.Validate()
}

// SetEncoder sets the encoder of every text column in the draft, and regenerates d.Text. An empty
// name leaves the columns unchanged.
func (d *Drafted) SetEncoder(t *cli.Terminal, name, file string) (err error) {
	if err := setEncoder(t, d.Schema, name); err != nil {
		return err
	}
	d.Text, err = draftText(d.Draft, filepath.Base(file))
	return err
}

// moveEncoders prepares the user's schema for being copied to the directory `to`. It makes the
// paths of text encoders relative to that directory. If `from.Encoder` is set, every text column
// uses that encoder. moveEncoders modifies s, and returns the updated YAML text with its comments
// preserved.
func (from SchemaSource) moveEncoders(
	s *schemas.Schema, text []byte, to string,
) (_ []byte, err error) {
	texts := 0
	for i := range s.Columns {
		c := &s.Columns[i]
		if !isTextInput(*c) {
			continue
		}
		texts++
		name := encoderloader.RelativeTo(to, c.Encoder, filepath.Dir(from.Schema))
		if from.Encoder != "" {
			name = encoderloader.RelativeTo(to, from.Encoder, ".")
		}
		if name == c.Encoder {
			continue
		}
		c.Encoder = name
		if text, err = yamlfile.SetInItem(text, "columns", c.Name, "encoder", name); err != nil {
			return nil, fmt.Errorf("%s: %w", from.Schema, err)
		}
	}
	if from.Encoder != "" && texts == 0 {
		return nil, errNoText
	}
	return text, s.Validate()
}
