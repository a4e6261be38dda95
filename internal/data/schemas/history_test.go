package schemas

import (
	"slices"
	"strings"
	"testing"
)

func withHistory(change func(*Schema)) *Schema {
	s := &Schema{Name: "orders", Unit: "row", Label: "returned", LabelDelay: "30d",
		History: &History{By: []string{"customer", "till"}}, Ignore: []string{"till"},
		Columns: []Column{{Name: "order", Key: true}, {Name: "at", Kind: Time},
			{Name: "customer", Owner: true}, {Name: "returned", Kind: Boolean},
			{Name: "city", Kind: Category, Categories: []string{"a", "b"}}}}
	change(s)
	s.Complete()
	return s
}

func TestAJobsSchemaHasTheHistoryColumns(t *testing.T) {
	table := withHistory(func(*Schema) {})
	job, err := ParseSchema(table.WithoutKeys().Encode())
	if err != nil {
		t.Fatal(err)
	}
	if job.Features() != table.Features()+18 || job.WithoutKeys().Digest() != job.Digest() ||
		!table.Covers(WithoutHistoryColumns(job)) {
		t.Errorf("the job's schema is %s", job.Encode())
	}
	if key := NewKeys(table).Columns(); !slices.Equal(key, []string{"order"}) {
		t.Errorf("the key is %v", key)
	}
}

func TestInvalidHistories(t *testing.T) {
	for want, change := range map[string]func(*Schema){
		"0 entities":                 func(s *Schema) { s.History.By = nil },
		"neither in columns":         func(s *Schema) { s.History.By[1] = "til" },
		"{name: city, entity: true}": func(s *Schema) { s.History.By[1] = "till+city" },
		"each entity once":           func(s *Schema) { s.History.By[1] = "customer" },
		"till_mean_7 is in use":      func(s *Schema) { s.Columns[4].Name = "till_mean_7" },
		"when a label is known":      func(s *Schema) { s.LabelDelay = "" },
		"boolean or numeric":         func(s *Schema) { s.Label = "city" },
		"a numeric input":            func(s *Schema) { s.History.Number = "returned" },
		`step is ""`:                 func(s *Schema) { s.History.Horizon = "1d" },
		"multiple of the step":       func(s *Schema) { s.History.Horizon, s.History.Step = "1d", "7d" },
		"do not match": func(s *Schema) {
			s.Columns[4] = Column{Name: "x", Kind: Numeric, Max: 1, FromHistory: true}
		},
	} {
		if err := withHistory(change).Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
