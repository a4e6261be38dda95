package schemas

import (
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/textvalue"
)

var (
	hashedQuestion = Column{Name: "q", Kind: Text, Length: 8, Buckets: 99, Words: 1}
	keptQuestion   = Column{Name: "q", Kind: Text, Encoder: "tiny"}
	jobQuestion    = Column{Name: "q", Kind: Text, Encoder: "tiny", Dim: 2,
		Digest: strings.Repeat("ab", 32)}
)

func questions(t *testing.T, c Column) *Schema {
	t.Helper()
	s := &Schema{Name: "s", Unit: "row", Label: "y", Columns: []Column{c, {Name: "y", Kind: Boolean}}}
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	return s
}

func rowWithText(t *testing.T, s *Schema, text string) Row {
	t.Helper()
	row := make(Row, s.Values())
	if err := s.Columns[0].read(text, row[:len(row)-1]); err != nil || s.Check(row) != nil {
		t.Fatal(err, s.Check(row))
	}
	return row
}

func featuresOfRow(t *testing.T, s *Schema, row Row) []float32 {
	t.Helper()
	stats, err := NewStatistics(s, Collect(s, []Row{row}))
	if err != nil {
		t.Fatal(err)
	}
	x, _ := stats.Matrix([]Row{row})
	return x
}

func TestKeptTextServesAJobOfHashes(t *testing.T) {
	table, job := questions(t, keptQuestion), questions(t, hashedQuestion)
	row, want := rowWithText(t, table, "my parcel"), rowWithText(t, job, "my parcel")
	if got := NewTerms(table, job).Convert(row); !table.Covers(job) || !slices.Equal(got, want) {
		t.Errorf("the job gets %v, want %v", got, want)
	}
	both := hashedQuestion
	both.Keep = true
	s := questions(t, both)
	got := featuresOfRow(t, s, rowWithText(t, s, "my parcel"))
	if !slices.Equal(got, featuresOfRow(t, job, want)) {
		t.Errorf("a kept text has the features %v, want its hashes", got)
	}
}

func TestHashesAreLeftOutOfAJobWithAnEncoder(t *testing.T) {
	before, job := questions(t, hashedQuestion), questions(t, jobQuestion)
	table := questions(t, keptQuestion).After(before)
	old := NewTerms(before, table).Convert(rowWithText(t, before, "my parcel"))
	terms, out := NewTerms(table, job), make(Row, job.Values())
	if table.Check(old) != nil || old[0] == 0 || terms.Keep() || terms.Into(out, old) {
		t.Errorf("the table lost its hashes, or the job takes them: %v", old[:3])
	}
	if !terms.Into(out, rowWithText(t, table, "late")) || textvalue.TextOf(out) != "late" {
		t.Error("the job does not get a text")
	}
	if before.Covers(job) {
		t.Error("a table of hashes covers a job with an encoder")
	}
}

func TestOnlyVectorsBecomeFeatures(t *testing.T) {
	s := questions(t, jobQuestion)
	row := rowWithText(t, s, "my parcel")
	if x := featuresOfRow(t, s, row); len(x) != 2 || !math.IsNaN(float64(x[0])) {
		t.Errorf("a text that nobody encoded has the features %v", x)
	}
	textvalue.PutVector(row[:len(row)-1], textvalue.Round([]float32{0, -7}))
	if x := featuresOfRow(t, s, row); x[0] != 0 || math.Abs(float64(x[1]/vectorGain+1)) > 1e-6 {
		t.Errorf("a vector has the features %v", x)
	}
	if s.Check(row) != nil || questions(t, keptQuestion).Check(row) == nil {
		t.Error("a vector must fit a job's schema, and not a table's")
	}
}
