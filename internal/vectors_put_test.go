package internal_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/textencoder/encodertest"
	"choir.example/internal/textencoder/vectors"
)

// pair returns a schema with two text columns, each with its own encoder.
func pair(t *testing.T) (*schemas.Schema, vectors.Set) {
	s := &schemas.Schema{Name: "s", Unit: "row", Label: "y",
		Columns: []schemas.Column{{Name: "y", Kind: schemas.Boolean}}}
	set := vectors.Set{}
	for seed, name := range []string{"title", "body"} {
		e, file := encodertest.New(t, uint64(seed))
		set[vectors.Digest(file)] = e
		s.Columns = append(s.Columns,
			schemas.Column{Name: name, Kind: schemas.Text, Encoder: "tiny", Digest: vectors.Digest(file),
				Dim: e.Width()})
	}
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	return s, set
}

func rowOf(s *schemas.Schema, title, body string) schemas.Row {
	row := make(schemas.Row, s.Values())
	row[0] = 1
	textvalue.PutText(row[1:][:textvalue.Values], title)
	textvalue.PutText(row[1+textvalue.Values:], body)
	return row
}

func TestPutGivesEachColumnItsEncodersVector(t *testing.T) {
	s, set := pair(t)
	long := strings.Repeat("late ", encodertest.Length)
	rows := []schemas.Row{rowOf(s, "my parcel", "my parcel"), rowOf(s, "", long)}
	want, seen := rowOf(s, "", ""), textvalue.Rounded(nil)
	for c := range vectors.Columns(s) {
		from, to := s.Place(c.Name)
		vector, _ := set[c.Digest].Round("my parcel")
		if bytes.Equal(vector, seen) {
			t.Fatal("both encoders give the same vector")
		}
		seen = vector
		textvalue.PutVector(want[from:to], vector)
	}
	for _, wantCut := range []int{1, 0} { // by the second call, all texts are already vectors
		cut, err := set.EncodeRows(s, rows)
		if err != nil || cut != wantCut || !slices.Equal(rows[0], want) || s.Check(rows[1]) != nil ||
			textvalue.FormOf(rows[1][1:]) != textvalue.Missing {
			t.Errorf("%d texts are cut, want %d; %v; the row begins %v", cut, wantCut, err, rows[0][:4])
		}
	}
}

func TestPutRefusesWhatItCannotEncode(t *testing.T) {
	for want, change := range map[string]func(*schemas.Column, schemas.Row){
		"column title contains " +
			"hashed n-grams": func(_ *schemas.Column, values schemas.Row) { values[0] = 7 },
		"tiny, which is not loaded": func(c *schemas.Column, _ schemas.Row) { c.Digest = "other" },
		"vectors do not have the expected " +
			"dimension 3": func(c *schemas.Column, _ schemas.Row) { c.Dim = 3 },
	} {
		s, set := pair(t)
		row := rowOf(s, "late", "")
		change(&s.Columns[1], row[1:])
		if _, err := set.EncodeRows(s, []schemas.Row{row}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
