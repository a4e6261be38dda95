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
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/textencoder/hub"
	"choir.example/internal/usererr"
)

// nonASCIINote is the note on a text column of which at least a tenth of the letters are not ASCII.
const nonASCIINote = "many letters are not ASCII"

// encoderAdvice is the comment on a drafted text column without an encoder. --encoder sets all text
// columns, so one that is not English decides.
func encoderAdvice(d *infer.Draft) string {
	name := hub.Supported[0]
	for _, note := range d.Notes {
		if strings.Contains(note, nonASCIINote) {
			name = hub.Multilingual
		}
	}
	return "hashed n-grams; a pretrained encoder learns from fewer rows: --encoder " + name
}

// noteLanguages gives the note nonASCIINote to a draft's columns, by the first rows of a file.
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
	// An error only shortens the sample: the draft has judged the file.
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

// letterCounts counts all letters of texts, and those that are not ASCII.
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

func hashesText(c schemas.Column) bool { return c.Kind == schemas.Text && c.Encoder == "" }

// errNoText is the error of --encoder for rows without texts.
var errNoText = usererr.WithHint(
	errors.New("--encoder is for a column of texts, and the schema has none"),
	"leave --encoder out; or write the column into the schema as {name: NAME, kind: text}")

// setEncoder gives each text column of a draft an encoder in place of its n-grams. An empty name
// changes nothing. It names these columns if there are others, which the user may have meant.
func setEncoder(t *cli.Terminal, s *schemas.Schema, name string) error {
	if name == "" {
		return nil
	}
	var texts []string
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Kind == schemas.Text {
			c.Encoder, texts = name, append(texts, c.Name)
			c.Length, c.Buckets, c.Words, c.Characters = 0, 0, 0, 0
		}
	}
	if len(texts) == 0 {
		return errNoText
	}
	if len(texts)+1 < len(s.Columns)+len(s.Ignore) {
		fmt.Fprintf(t.Err, "note: the encoder reads only %s; in a schema, another column can get "+
			"kind: text and the encoder\n", strings.Join(texts, " and "))
	}
	return s.Validate()
}

// SetEncoder gives each text column of the draft an encoder. An empty name changes nothing.
func (d *Drafted) SetEncoder(t *cli.Terminal, name, file string) (err error) {
	if err := setEncoder(t, d.Schema, name); err != nil {
		return err
	}
	d.Text, err = draftText(d.Draft, filepath.Base(file))
	return err
}

// moveEncoders prepares the user's schema for its copy in the directory to: folders of encoders
// are named as seen from there, and from.Encoder replaces them all. It changes s, and returns the
// copy's text, which keeps its comments.
func (from SchemaSource) moveEncoders(
	s *schemas.Schema, text []byte, to string,
) (_ []byte, err error) {
	texts := 0
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Kind != schemas.Text {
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
