package merge

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

func TestDraftsOfEventLogs(t *testing.T) {
	log := func(columns, by, keys string) *schemas.Schema {
		return parse(t, "{name: t, kind: time}, {name: i, kind: id, categories: [a, b]}, "+
			"{name: u, owner: true}, {name: h, kind: sequence, length: 2, max: 2, of: i, by: "+by+"}"+
			columns+"|label: i, baskets: true"+keys)
	}
	event := func(buy string) string {
		return fmt.Sprintf(", {name: s, session: true}, {name: e, event: true, categories: [view, %s], "+
			"purchase: [%[1]s]}", buy)
	}
	first := log(event("buy")+", {name: q, search: true}", "s", "")
	for _, c := range []struct {
		other         *schemas.Schema
		message, want string
	}{
		{log(event("order"), "s", ""), "search column q is missing from b",
			"[view buy order] [buy order]"},
		{log(event("buy"), "s", ", ignore: [q]"), "search column q is ignored in b", "[view buy] [buy]"},
		{log("", "u", ""), "only one of a and b is an event log", ""},
		{log(", {name: q, search: true}", "u", ""), "session column s is missing from b", ""},
		{log(event("buy")+", {name: r, search: true}", "s", ""), "the same --search", ""},
	} {
		s, warnings, err := Drafts([]Source{{"a", first}, {"b", c.other}},
			Options{Name: "t", SameName: strings.EqualFold})
		if got := fmt.Sprint(warnings, err); !strings.Contains(got, c.message) ||
			(err == nil) != (c.want != "") {
			t.Errorf("got %s, want %q", got, c.message)
		} else if err == nil {
			e := schemas.EventColumn(s)
			if got := fmt.Sprint(e.Categories, e.Purchase); got != c.want ||
				schemas.SessionColumn(s) == nil || schemas.SearchColumn(s) == nil {
				t.Errorf("merged into %s", s.Encode())
			}
		}
	}
}
