package columncheck

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

const brandsSchema = `{"name":"orders","unit":"row","label":"total","grow":true,"columns":[
	{"name":"customer","kind":"id","min":1,"max":99,"owner":true},
	{"name":"brand","kind":"category","categories":["plain","fancy"],"shareable":true},
	{"name":"total","kind":"numeric","max":200}]}`

type proposing struct {
	*Watch
	t         *testing.T
	table     *store.Store
	job       Job
	protected atomic.Bool
}

func withProposals(t *testing.T, schema string, test func(*proposing)) {
	synctest.Test(t, func(t *testing.T) {
		dir, parsed := t.TempDir(), nodetest.ParseSchema(t, schema)
		tables := storetest.Tables(t, dir)
		p := &proposing{t: t, table: fedtest.Must(tables.SetSchema("", parsed)),
			job: Job{Name: "j", Schema: parsed.WithoutKeys()}}
		p.Watch = Open(dir, fedtest.Box(t, dir), tables,
			func(*schemas.Schema) bool { return p.protected.Load() }, slog.New(slog.DiscardHandler))
		p.Follow(t.Context(), p.job, nil)
		p.AllowProposals([]*choirv1.ShareableColumns{{Job: "j", Columns: []string{"brand"}}})
		go p.Run(t.Context(), func() bool { return false })
		test(p)
	})
}

func brandRows(brand string, rows, owners int) (csv string) {
	for i := range rows {
		csv += fmt.Sprintf("%d,%s,%d\n", 1+i%owners, brand, i)
	}
	return csv
}

func (p *proposing) add(rows ...string) {
	storetest.Import(p.t, p.table, store.Train, "customer,brand,total\n"+strings.Join(rows, ""))
	time.Sleep(2 * proposalInterval)
}

func (p *proposing) want(values string) {
	p.t.Helper()
	var got []string
	for _, proposal := range p.Proposals() {
		got = append(got, proposal.Values...)
	}
	if strings.Join(got, " ") != values {
		p.t.Errorf("proposes %q, want %q", got, values)
	}
}

func TestGuardWhichValuesAreProposed(t *testing.T) {
	withProposals(t, brandsSchema, func(p *proposing) {
		p.add(brandRows("ten", 10, 10), brandRows("nine", 50, 9), ",nine,1\n", brandRows("top", 30, 30),
			brandRows("plain", 20, 20), brandRows("ann@example.com", 20, 20),
			brandRows("John Smith", 20, 20), brandRows(strings.Repeat("x", 129), 20, 20))
		p.want("top ten")
		if lines := fmt.Sprint(p.DescribeProposals()); !strings.Contains(lines, "top, ten") ||
			!strings.Contains(lines, "cannot be erased") {
			t.Errorf("the owner sees %s", lines)
		}
		var many []string
		for i := range 300 {
			many = append(many, brandRows(fmt.Sprint("line ", i), 10, 10))
		}
		p.add(many...)
		if n := len(p.Proposals()[0].Values); n != livequality.MaxProposedValues {
			t.Errorf("proposes %d values", n)
		}
	})
	ownerless := strings.Replace(brandsSchema, `,"owner":true`, "", 1)
	withProposals(t, ownerless, func(p *proposing) {
		p.add(brandRows("ten", 10, 1), brandRows("nine", 9, 9))
		p.want("ten")
		for i := range 5 { // the column as a whole now looks personal
			p.add(brandRows(fmt.Sprintf("user%d@example.com", i), 10, 10))
		}
		p.want("")
	})
}

func TestGuardAProposalStopsAtOnce(t *testing.T) {
	follow := func(p *proposing) error { p.Follow(p.t.Context(), p.job, nil); return nil }
	for name, stop := range map[string]func(*proposing) error{
		"protected": func(p *proposing) error { p.protected.Store(true); return nil },
		"masked":    func(p *proposing) error { p.job.Masked = true; return follow(p) },
		"private":   func(p *proposing) error { p.job.Private = true; return follow(p) },
		"terms": func(p *proposing) error {
			p.AllowProposals([]*choirv1.ShareableColumns{{Job: "j", Columns: []string{"other"}}})
			return nil
		},
		"unmarked": func(p *proposing) error {
			unmarked := strings.Replace(brandsSchema, `,"shareable":true`, "", 1)
			return p.table.SetSchema(nodetest.ParseSchema(p.t, unmarked))
		},
		"hidden": func(p *proposing) error { return p.tables.Suspend(p.t.Context(), []string{"3"}) },
		"erased": func(p *proposing) error {
			ctx := p.t.Context()
			return p.tables.Erase(ctx, fedtest.Must(p.tables.FindOwner(ctx, "3", false)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withProposals(t, brandsSchema, func(p *proposing) {
				p.add(brandRows("ten", 10, 10))
				p.want("ten")
				if err := stop(p); err != nil {
					p.t.Fatal(err)
				}
				p.want("")
				time.Sleep(2 * proposalInterval)
				p.want("")
			})
		})
	}
}
