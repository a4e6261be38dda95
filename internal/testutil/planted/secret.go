// Package planted hides secrets in rows, and searches files and traffic for them.
package planted

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// Recorder is a writer that stores everything written to it. It is safe for concurrent use.
type Recorder struct {
	mu  sync.Mutex // guards buf
	buf bytes.Buffer
}

// Write implements io.Writer.
func (r *Recorder) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.buf.Write(b)
}

// Bytes returns the recorded bytes. Call it only after all writes have finished.
func (r *Recorder) Bytes() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.buf.Bytes()
}

// Secret is a set of values that tests plant in a node's rows, and then search for in every
// representation in which they could leak.
type Secret struct {
	text string // planted in a CSV column that the schema ignores
	// category is a secret value of a category column. Unlike row data, it is part of the schema
	// and may therefore be transmitted and stored, but only in encrypted form.
	category string
	// numbers holds the value planted in a numeric column, and the intermediate values that a node
	// derives from it during preprocessing.
	numbers map[string]float64
}

// Find searches b for every representation of the secret, and returns the names of the
// representations that it finds. Set `plain` if b is expected to be unencrypted.
//
// The secret includes a category name. Find allows that name in unencrypted data, because it is
// part of the schema. In encrypted data, Find does not search for four-byte values, because they
// would occur by chance.
func (s Secret) Find(b []byte, plain bool) (found []string) {
	forms := map[string][]byte{"the string": []byte(s.text)}
	for name, x := range s.numbers {
		bits, short := math.Float64bits(x), math.Float32bits(float32(x))
		forms[name+" in decimal"] = fmt.Appendf(nil, "%v", x)
		forms[name+", little-endian"] = binary.LittleEndian.AppendUint64(nil, bits)
		forms[name+", big-endian"] = binary.BigEndian.AppendUint64(nil, bits)
		forms[name+" in decimal, single precision"] = fmt.Appendf(nil, "%v", float32(x))
		if plain {
			forms[name+" in single precision, little-endian"] = binary.LittleEndian.AppendUint32(nil, short)
			forms[name+" in single precision, big-endian"] = binary.BigEndian.AppendUint32(nil, short)
		}
	}
	if !plain {
		forms["the category"] = []byte(s.category)
	}
	for name, form := range forms {
		if bytes.Contains(b, form) {
			found = append(found, name)
		}
	}
	return found
}

// secretColumn is the numeric column that holds the secret.
const secretColumn = "ProductRelated_Duration"

// NewSecret creates a secret. It adds the secret's category to the schema, and adds its text column
// to the ignored columns.
func NewSecret(t *testing.T, schema *schemas.Schema) Secret {
	t.Helper()
	s := Secret{text: "planted-b7c1e9d2-never-to-be-seen", category: "planted-c0ffee-sealed",
		numbers: map[string]float64{"the number": 13579.246801357913}}
	schema.Ignore = append(schema.Ignore, "Note")
	for i := range schema.Columns {
		switch c := &schema.Columns[i]; {
		case c.Name == secretColumn:
			if !c.LongTail {
				t.Fatal("the planted column is not on a logarithmic scale")
			}
			s.numbers["its logarithm"] = math.Log1p(s.numbers["the number"])
			s.numbers["its scaled value"] = (math.Log1p(s.numbers["the number"]) - math.Log1p(c.Min)) / (math.Log1p(c.Max) - math.Log1p(c.Min))
		case c.Name == "VisitorType":
			c.Categories = append(c.Categories, s.category)
		}
	}
	return s
}

// Plant returns copies of the given rows with the secret inserted into each.
func (s Secret) Plant(schema *schemas.Schema, rows []schemas.Row) []schemas.Row {
	out := make([]schemas.Row, len(rows))
	for i := range rows {
		out[i] = append(schemas.Row{}, rows[i]...)
		for k, c := range schema.Columns {
			switch c.Name {
			case secretColumn:
				out[i][k] = s.numbers["the number"]
			case "VisitorType":
				out[i][k] = float64(len(c.Categories) - 1)
			}
		}
	}
	return out
}

// Standardise computes the input feature that the released model derives from the secret number. It
// adds that feature to the values that Find searches for.
func (s Secret) Standardise(t *testing.T, released []byte, row schemas.Row) {
	t.Helper()
	m, err := model.Decode(released)
	if err != nil {
		t.Fatal(err)
	}
	with, without := make([]float32, m.Schema.Features()), make([]float32, m.Schema.Features())
	m.Statistics.Features(s.Plant(m.Schema, []schemas.Row{row})[0], with)
	changed := append(schemas.Row{}, s.Plant(m.Schema, []schemas.Row{row})[0]...)
	for k, c := range m.Schema.Columns {
		if c.Name == secretColumn {
			changed[k] = c.Max
		}
	}
	m.Statistics.Features(changed, without)
	for i := range with {
		if with[i] != without[i] {
			s.numbers["its feature"] = float64(with[i])
		}
	}
	if s.numbers["its feature"] == 0 {
		t.Fatal("no feature depends on the secret number")
	}
}

// CSV returns rows as CSV with the secret planted in them. The secret text is in an extra column.
func CSV(t *testing.T, schema *schemas.Schema, rows []schemas.Row, s Secret) string {
	t.Helper()
	var file bytes.Buffer
	if err := readers.WriteCSV(&file, schema, s.Plant(schema, rows)); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(file.String()), "\n")
	for i, l := range lines {
		extra := s.text
		if i == 0 {
			extra = "Note"
		}
		lines[i] = strings.TrimRight(l, "\r") + "," + extra
	}
	out := strings.Join(lines, "\n") + "\n"
	if found := s.Find([]byte(out), false); !slices.Contains(found, "the string") ||
		!slices.Contains(found, "the category") || !slices.Contains(found, "the number in decimal") {
		t.Fatalf("the file contains only part of the secret, %v: %s", found, out)
	}
	return out
}

// plaintextFiles matches the names of files that are not encrypted. These include the releases that
// the demo also saves as safetensors.
var plaintextFiles = regexp.MustCompile(
	`^(release-.*\.choir|purchase-.*\.safetensors|sent\.log|http\.token|run\.bundle|root\.fingerprint)$`)

// SearchFiles fails the test if any of the federation's files in dir contains the secret or is
// accessible to other users.
func SearchFiles(t *testing.T, dir string, s Secret, nodes int) {
	t.Helper()
	encrypted, plain := 0, map[string]int{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if found := s.Find(b, plaintextFiles.MatchString(d.Name())); len(found) > 0 {
			t.Errorf("%s contains %v", path, found)
		}
		if plaintextFiles.MatchString(d.Name()) {
			plain[filepath.Ext(d.Name())]++
		} else {
			encrypted++
		}
		if filepath.Ext(d.Name()) == ".choir" && !bytes.Contains(b, []byte(s.category)) {
			t.Errorf("%s does not contain the schema's category", path)
		}
		if info, err := d.Info(); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has mode %v, so other users can access it (%v)", path, info.Mode(), err)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if encrypted < 10*nodes || plain[".choir"] != nodes || plain[".log"] != nodes {
		t.Errorf("too few files were searched: %d encrypted, and unencrypted by extension: %v",
			encrypted, plain)
	}
}
