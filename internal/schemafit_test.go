package internal_test

import (
	"strings"
	"testing"

	choirv1 "choir.example/proto/choir/v1"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/schemafit"
)

func TestLines(t *testing.T) {
	got := schemafit.Of(&choirv1.Review{CheckedRows: 9, Columns: []*choirv1.ColumnReview{{Beyond: 9}}},
		nil)
	if got != nil || got.Lines("j", "t", true, false) != nil {
		t.Errorf("rows that fit: %+v", got)
	}
	j := schemafit.Of(&choirv1.Review{LeftOutRows: 520, Columns: []*choirv1.ColumnReview{
		{Name: "km", Beyond: 70}, {Name: "shop", LeftOutRows: 1}, {Name: "sold", LeftOutRows: 519},
		{Name: "offer", LeftOutValues: 3}}},
		[]*choirv1.OddNode{
			{Node: "harbour", Columns: []*choirv1.OddColumn{{Column: "total", How: "far"}}}})
	one := schemafit.DescribeExcluded(3, []schemafit.Column{{Name: "sold", Rows: 3}})
	if one != "it excludes 3 rows because of sold" {
		t.Errorf("one column: %s", one)
	}
	external := advice.Join(j.Lines("j", "t", true, true), "\n").String()
	if strings.Contains(external, "job update") || !strings.Contains(external, "a different name") {
		t.Errorf("an external model: %s", external)
	}
	for recurs, cure := range map[bool]string{true: "choir job update j --merge FILE...",
		false: "a new job with --schema FILE"} {
		got := advice.Join(j.Lines("j", "t", recurs, false), "\n").String()
		for _, want := range []string{"520 rows because of sold (519 rows), shop (1 row);",
			"as unknown in offer (3 rows);", cure, "column total of node harbour is an outlier: far",
			"choir data schema --table t -o json > FILE"} {
			if !strings.Contains(got, want) || strings.Contains(got, "km") {
				t.Errorf("want %q, and no km, in %s", want, got)
			}
		}
	}
}
