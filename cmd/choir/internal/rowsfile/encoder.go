package rowsfile

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoders"
	"choir.example/cmd/choir/internal/yamlfile"
	"choir.example/model/data"
)

// encoderAdvice is the comment on a drafted text column without an encoder.
var encoderAdvice = "hashed n-grams; a pretrained encoder learns from fewer rows: --encoder " +
	encoders.Supported[0]

func hashesText(c data.Column) bool { return c.Kind == data.Text && c.Encoder == "" }

// errNoText is the error of --encoder for rows without texts.
var errNoText = cli.WithHint(errors.New("--encoder is for a column of texts, and the schema has none"),
	"leave --encoder out; or write the column into the schema as {name: NAME, kind: text}")

// setEncoder gives each text column of a draft an encoder in place of its n-grams. An empty name
// changes nothing.
func setEncoder(s *data.Schema, name string) error {
	if name == "" {
		return nil
	}
	var err error = errNoText
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Kind == data.Text {
			c.Encoder, err = name, nil
			c.Length, c.Buckets, c.Words, c.Characters = 0, 0, 0, 0
		}
	}
	return cmp.Or(err, s.Validate())
}

// SetEncoder gives each text column of the draft an encoder. An empty name changes nothing.
func (d *Drafted) SetEncoder(name, file string) (err error) {
	if err := setEncoder(d.Schema, name); err != nil {
		return err
	}
	d.Text, err = draftText(d.Draft, filepath.Base(file))
	return err
}

// moveEncoders prepares the user's schema for its copy in the directory to: folders of encoders
// are named as seen from there, and from.Encoder replaces them all. It changes s, and returns the
// copy's text, which keeps its comments.
func (from SchemaSource) moveEncoders(s *data.Schema, text []byte, to string) (_ []byte, err error) {
	texts := 0
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Kind != data.Text {
			continue
		}
		texts++
		name := encoders.SeenFrom(to, c.Encoder, filepath.Dir(from.Schema))
		if from.Encoder != "" {
			name = encoders.SeenFrom(to, from.Encoder, ".")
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
