package rowsfile

import (
	"fmt"
	"strings"
	"testing"
)

// recurring returns a generator of ids in which each id occurs in three rows.
func recurring(pattern string) func(int) string {
	return func(i int) string { return fmt.Sprintf(pattern, 1000+i/3) }
}

func TestOwnerOfAChain(t *testing.T) {
	// Each customer's three rows cover all label values, so the id does not predict the label.
	customers := with("customer_id", recurring("C%d"))
	rounded := with("customer_id", recurring("48263012345%d0000"))
	two := with("account,user_id", recurring("A%[1]d,U%[1]d"))
	unknown := with("loyalty_tag,town", func(i int) string {
		if i < 3 {
			return "K1000,Kettlewell"
		}
		return recurring("K%d,")(i) + cycle("Leeds York")(i)
	})
	input := with("customer_id", cycle("C1 C2 C3 C1 C1 C3"))
	log := rows("customer_id,session_user,item,day", 600, func(i int) string {
		return fmt.Sprintf("C%d,S%d,p%d,2026-03-%02d", i%30, i%25, i*i%41, 1+i/30)
	})
	clicks := func(rare, recurring string) string {
		return rows(rare+","+recurring+",sku,day", 200, func(i int) string {
			return fmt.Sprintf("u%d,w%d,p%d,2026-03-%02d", i%190, i%12, i%17, 1+i/10)
		})
	}
	for name, c := range map[string]struct {
		flag, label, schema string
		files               []string
		owner, has, not     string // has must be in the schema's text, and not must be absent
		warned, refusal     string
	}{
		"recognised": {files: []string{customers}, owner: "customer_id",
			has: "\n  - {name: customer_id, kind: id, hashed: true, owner: true}", not: "ignore",
			warned: "customer_id  customer"},
		"numbers": {files: []string{with("Kundennummer", recurring("%d"))}, owner: "Kundennummer"},
		"another name in one file": {files: []string{customers, with("Customer ID", recurring("D%d"))},
			owner: "customer_id", has: "aliases: [Customer ID]", not: "ignore"},
		"absent in one file": {files: []string{customers, labelled("yes no")},
			refusal: "b.csv has no column customer_id"},
		"absent in one file, and given up": {flag: "none", files: []string{customers, labelled("yes no")}},
		"rounded":                          {files: []string{rounded}, refusal: "--owner none"},
		"rounded, and given up":            {flag: "none", files: []string{rounded}},
		"guests": {files: []string{strings.Replace(customers, "C1000", "", 2)}, owner: "customer_id",
			not: "owner: true, required", warned: "column customer_id is empty in 2 rows"},
		"also the key": {files: []string{rows("customer_id,total,back", 120, func(i int) string {
			return fmt.Sprintf("C%d,%d.5,%v", 7000+3*i, i%50, i%3 == 0)
		})}, owner: "customer_id", has: "owner: true, key: true"},
		"two candidates": {files: []string{two}, owner: "user_id",
			warned: "left out"},
		"one of two": {flag: "account", files: []string{two}, owner: "account"},
		"none": {flag: "none", files: []string{customers},
			has: "ignore:\n  - customer_id"},
		"not recognised": {files: []string{unknown}, refusal: "column loyalty_tag: its ids recur"},
		"declined":       {flag: "none", files: []string{unknown}, has: "Kettlewell"},
		"named": {flag: "Loyalty Tag", files: []string{unknown, unknown}, owner: "loyalty_tag",
			not: "Kettlewell"},
		"an input": {files: []string{input},
			warned: "is used as a model input; to use it only as the customer id"},
		"a named input": {flag: "customer_id", files: []string{input}, owner: "customer_id"},
		"a recommender": {label: "item", files: []string{log}, owner: "customer_id"},
		"its other user": {flag: "session_user", label: "item", files: []string{log},
			owner: "session_user", has: "by: session_user"},
		"a recommender without": {flag: "none", label: "item", files: []string{log},
			not: "baskets"},
		"a rare visitor": {flag: "user_id", label: "sku", files: []string{clicks("user_id", "account")},
			owner: "user_id"},
		"a guess loses": {label: "sku", files: []string{clicks("user_id", "shelf")}, owner: "user_id"},
		"a search term": {label: "sku", files: []string{clicks("visit_id", "query")}},
		"unknown": {flag: "client", files: []string{customers},
			refusal: `--owner: a.csv has no column "client"; its columns are customer_id, total, back`},
		"the label": {flag: "back", files: []string{customers}, refusal: "back is the label"},
		"named, and absent in one file": {flag: "customer_id",
			files: []string{customers, labelled("yes no")}, refusal: "b.csv has no column customer_id"},
		"against a schema": {flag: "customer_id", files: []string{customers},
			schema: "name: t\nunit: row\nlabel: back\nignore: [customer_id]\ncolumns:\n" +
				"  - {name: total, kind: numeric, max: 99}\n  - {name: back, kind: boolean}\n",
			refusal: "--owner is customer_id, but the schema has no owner column"},
		"an owner that is still ignored": {files: []string{customers},
			schema: "name: t\nunit: row\nlabel: back\nignore: [customer_id]\ncolumns:\n" +
				"  - {name: customer_id, owner: true}\n  - {name: back, kind: boolean}\n",
			refusal: "is also listed under ignore; remove it from that list"},
	} {
		t.Run(name, func(t *testing.T) {
			source := SchemaSource{Flags: &Flags{}, DraftFlags: DraftFlags{Owner: c.flag}}
			source.Draft.Label = c.label
			d, err := draftChainFrom(t, source, c.schema, c.files...)
			if err != nil || c.refusal != "" {
				if err == nil || c.refusal == "" || !strings.Contains(err.Error(), c.refusal) {
					t.Fatalf("got the error %v, want %q", err, c.refusal)
				}
				return
			}
			text := string(d.Text)
			if got := strings.Join(ownerNames(d.Schema), " "); got != c.owner ||
				!strings.Contains(text, c.has) || c.not != "" && strings.Contains(text, c.not) ||
				!strings.Contains(d.warned, c.warned) {
				t.Errorf("the owner is %q, want %q, with %q and %q, without %q:\n%s%s", got, c.owner,
					c.has, c.warned, c.not, d.warned, text)
			}
		})
	}
}
