package schemas

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// problemSchema completes and parses a schema with a time column, and further settings and columns.
func problemSchema(settings, columns string) (*Schema, error) {
	draft := fmt.Appendf(nil, `{"name":"s","unit":"row","label":"y",%s
	"columns":[{"name":"at","kind":"time","required":true},%s]}`, settings, columns)
	var s Schema
	if err := json.Unmarshal(draft, &s); err != nil {
		return nil, err
	}
	s.Complete()
	return ParseSchema(s.Encode())
}

const (
	seriesSettings = `"history":{"by":["shop"],"horizon":"7d","step":"1d"},`
	totalsSettings = `"history":{"by":["shop"],"horizon":"7d","step":"1d","totals":true},`
	basketsSetting = `"baskets":true,`

	salesColumns    = `{"name":"shop","entity":true},{"name":"y","kind":"numeric","max":9}`
	textColumns     = `{"name":"x","kind":"text","keep":true},{"name":"y","kind":"text","keep":true}`
	purchaseColumns = `{"name":"who","owner":true},{"name":"y","kind":"id","min":1,"max":9},
	{"name":"history","kind":"sequence","length":5,"max":9,"of":"y","by":"who"}`
	eventColumn = `,{"name":"action","event":true,"categories":["view","cart"]}`
)

func TestProblem(t *testing.T) {
	for _, c := range []struct {
		settings, columns string
		want              Problem
	}{
		{`"history":{"by":["shop"]},"labelDelay":"1d",`, salesColumns, Records},
		{seriesSettings, salesColumns, Series},
		{totalsSettings, salesColumns, Totals},
		{"", purchaseColumns, Records},
		{basketsSetting, purchaseColumns, Baskets},
		{basketsSetting, purchaseColumns + eventColumn, Events},
		{"", textColumns, Texts},
	} {
		s, err := problemSchema(c.settings, c.columns)
		if err != nil {
			t.Errorf("%s %s: %v", c.settings, c.columns, err)
		} else if got := s.Problem(); got != c.want {
			t.Errorf("%s %s: problem %d, want %d", c.settings, c.columns, got, c.want)
		}
	}
	if got := (*Schema)(nil).Problem(); got != Records {
		t.Errorf("no schema: problem %d", got)
	}
}

// One value is enough only as long as validation rejects every mixture.
func TestSchemaCannotHaveTwoProblems(t *testing.T) {
	const shop = `,{"name":"shop","entity":true}`
	for _, c := range []struct{ settings, columns, want string }{
		{seriesSettings + basketsSetting, purchaseColumns + shop, "expected boolean or numeric"},
		{totalsSettings + basketsSetting, purchaseColumns + shop, "expected boolean or numeric"},
		{totalsSettings + basketsSetting, salesColumns, "baskets requires"},
		{totalsSettings, salesColumns + eventColumn, "require baskets"},
		{totalsSettings, textColumns + shop, "expected boolean or numeric"},
		{basketsSetting, textColumns, "baskets requires"},
		{"", textColumns + eventColumn, "require baskets"},
	} {
		_, err := problemSchema(c.settings, c.columns)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %s: got %v, want %q", c.settings, c.columns, err, c.want)
		}
	}
}

// Raft snapshots hold these strings.
func TestTaskKindKeepsItsStoredSpelling(t *testing.T) {
	for problem, want := range map[Problem]Kind{Records: "id", Baskets: "basket", Events: "event"} {
		if got := problem.TaskKind(ID); got != want {
			t.Errorf("problem %d has kind %q, want %q", problem, got, want)
		}
		if got, ok := want.LogProblem(); got != problem || ok != problem.UsesLog() {
			t.Errorf("kind %q has problem %d, %v", want, got, ok)
		}
	}
}
