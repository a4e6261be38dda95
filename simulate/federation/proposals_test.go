package federation

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/tablespec"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

const ownerColumn = `{"name": "customer", "kind": "id", "hashed": true, "max": 999999,
	"owner": true, "required": true}`

// withBrands gives the shops orders whose amount depends on the brand.
func withBrands(s *shops, cfg *FederationConfig) {
	var err error
	cfg.Schema, err = schemas.ParseSchema([]byte(`{"name": "orders", "unit": "order",
		"label": "amount", "grow": true, "columns": [` + ownerColumn + `,
		{"name": "brand", "kind": "category", "categories": ["plain", "fancy"], "shareable": true},
		{"name": "amount", "kind": "numeric", "max": 100, "required": true}]}`))
	s.must(err)
	cfg.WriteCSV = func(w io.Writer, _ []schemas.Row) error {
		_, err := io.WriteString(w, orderHeader+s.orders("plain", 40, 30)+s.orders("fancy", 60, 30))
		return err
	}
}

const orderHeader = "customer,brand,amount\n"

func (s *shops) orders(brand string, amount float64, customers int) (csv string) {
	s.mu.Lock() // nodes import their first files concurrently
	defer s.mu.Unlock()
	for range customers {
		csv += fmt.Sprintf("c%d,%s,%.2f\n", s.rng.Uint32(), brand, amount+s.rng.Float64())
	}
	return csv
}

func (s *shops) importText(name, csv string) {
	s.t.Helper()
	_, err := s.Node(name).Store().Import(s.t.Context(), strings.NewReader(csv),
		node.Source{Name: fmt.Sprint(s.rng.Uint64())})
	s.must(err)
}

// fromFiles returns the request that the command line makes from the shops' first schema.
func (s *shops) fromFiles(changes ...func(*job.Description)) *choirv1.SubmitJobRequest {
	changes = append(changes, func(d *job.Description) { d.Protocol = 5 })
	return &choirv1.SubmitJobRequest{Spec: s.recurring(s.cfg.Schema.WithoutKeys(), changes...),
		TableSettings: tablespec.Of(s.cfg.Schema).Encode()}
}

func asUpdate(req *choirv1.SubmitJobRequest) *choirv1.SubmitJobRequest {
	req.Spec, req.Update = nil, req.Spec
	return req
}

func (s *shops) wantAdded(want string) {
	s.t.Helper()
	var added []audit.AddedValues
	for _, record := range s.records() {
		if r, ok := record.(*audit.SchemaExtended); ok {
			added = append(added, r.Added...)
		}
	}
	if got := fmt.Sprint(added); got != want {
		s.t.Fatalf("the log has %s, want %s", got, want)
	}
}

func (s *shops) proposes(name string) bool {
	return strings.Contains(fmt.Sprint(s.status(name).Told), "proposed values")
}

func (s *shops) amountOf(brand string) float64 {
	s.serves(far, s.job("job").Release, time.Minute)
	return output[float64](s, s.ask(far, input{"brand", "BYTES", []int{1}, []string{brand}}), 0)[0]
}

func TestProposedBrandsAreServedAfterOneRun(t *testing.T) {
	tier.Costly.Require(t)
	for name, family := range map[string]func(*job.Description){
		"trees":   func(d *job.Description) { withTrees(d); d.Architecture.Rate = .5 },
		"network": func(d *job.Description) { d.Architecture.Name = "mlp" },
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 3, 2, func(s *shops) {
				s.send(s.fromFiles(family))
				s.rests()
				s.importText(s.Nodes()[0], orderHeader+s.orders("cheap", 20, 80)+s.orders("rare", 50, 9))
				s.importText(s.Nodes()[1], orderHeader+s.orders("luxury", 80, 80)+s.orders("CHEAP", 20, 10))
				s.until("a proposal", 2*time.Second, func() bool { return s.proposes(far) })
				s.Kill(s.Leader(s.t.Context()))
				s.rests()
				s.wantAdded(fmt.Sprintf("[{%s brand [cheap]} {%s brand [luxury]}]", s.Nodes()[0], s.Nodes()[1]))
				if low, high := s.amountOf("cheap"), s.amountOf("luxury"); low > 35 || high < 65 {
					s.t.Errorf("predicts %.0f and %.0f, want about 20 and 80", low, high)
				}
				if slices.ContainsFunc(s.Nodes(), s.proposes) {
					s.t.Error("a node still proposes values")
				}
				s.stopJob()
			}, withBrands)
		})
	}
}

func TestAProposalOverASlowConnectionLastsUntilTheRun(t *testing.T) {
	tier.Costly.Require(t)
	const every = 2 * time.Hour // longer than coordinators keep an unconfirmed report
	withShops(t, 1, 1, 2, func(s *shops) {
		s.lines[far].Set(slowline.Shape{Up: 64, Down: 64, RoundTrip: 300 * time.Millisecond})
		s.send(s.fromFiles(withTrees, func(d *job.Description) { d.Every = every }))
		s.rests()
		s.importText(far, orderHeader+s.orders("luxury", 80, 40))
		time.Sleep(every - time.Minute)
		s.rests()
		s.wantAdded(fmt.Sprintf("[{%s brand [luxury]}]", far))
		s.stopJob()
	}, withBrands)
}

func TestUpdatesCannotLoseProposedValuesByAccident(t *testing.T) {
	tier.Costly.Require(t)
	for name, padding := range map[string]int{"inline": 0, "blob": 300} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, 2, func(s *shops) {
				rounds := func(n uint64) func(*job.Description) {
					return func(d *job.Description) { withTrees(d); d.Rounds = n }
				}
				s.send(s.fromFiles(rounds(2)))
				s.rests()
				s.importText(far, orderHeader+s.orders("luxury", 80, 40))
				s.send(asUpdate(s.fromFiles(rounds(3))))
				if spec := s.rests().Spec; spec.EveryRounds != 3 || jobspec.IsOutline(spec) != (padding > 0) {
					s.t.Errorf("%d rounds, schema blob %x", spec.EveryRounds, spec.SchemaBlob)
				}
				s.wantAdded("[{node-01 brand [luxury]}]")
				_, err := s.Operator().SubmitJob(s.t.Context(), asUpdate(s.fromFiles(rounds(3))))
				if err == nil || !strings.Contains(err.Error(), "would lose values of brand (luxury)") {
					s.t.Errorf("an update without the value: %v", err)
				}
				narrow := asUpdate(s.fromFiles(rounds(3)))
				narrow.Narrow = true
				if u := s.send(narrow); !strings.Contains(u.String(), "drops luxury") {
					s.t.Errorf("with --narrow: %v", u)
				}
				if padding > 0 {
					_, err := s.Blob(s.t.Context(), s.job("job").PendingSpec.SchemaBlob)
					s.must(err)
				}
				s.stopJob()
			}, withBrands, func(_ *shops, cfg *FederationConfig) {
				for c, i := &cfg.Schema.Columns[1], 0; i < padding; i++ {
					c.Categories = append(c.Categories, fmt.Sprint(strings.Repeat("long ", 45), i))
				}
			})
		})
	}
}

func TestGuardProposalsNeedTermsAndConsent(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		older := s.fromFiles(withTrees)
		older.TableSettings = nil
		s.send(older)
		s.rests()
		s.importText(s.Nodes()[0], orderHeader+s.orders("cheap", 20, 40))
		s.importText(s.Nodes()[1], orderHeader+s.orders("luxury", 80, 40))
		u := s.send(asUpdate(s.fromFiles(withTrees)))
		time.Sleep(25 * time.Second)
		if len(u.Changes) != 1 || slices.ContainsFunc(s.Nodes(), s.proposes) {
			t.Errorf("before the update %v takes effect: %v", u, s.status(far).Told)
		}
		s.nodes[s.Nodes()[1]].config.Report = new(false)
		s.restart(s.Nodes()[1], false, time.Second)
		s.rests()
		s.rests()
		s.wantAdded(fmt.Sprintf("[{%s brand [cheap]}]", s.Nodes()[0]))
		s.stopJob()
	}, withBrands)
}

// The job's runs are so short that a model from scratch loses to the served one.
func TestShortRunsKeepUpWithATrickleOfValues(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		s.send(s.fromFiles(withTrees,
			func(d *job.Description) { d.Rounds, d.Architecture.Rate = 2, .05 }))
		for range 3 {
			s.rests()
		}
		before, gap := s.job("job").Release, s.amountOf("fancy")-s.amountOf("plain")
		for run := range 10 {
			s.importText(far, orderHeader+s.orders(fmt.Sprint("line", run), 50, 10))
			notes := fmt.Sprint(s.rests().Notes)
			if run == 1 && strings.Contains(notes, "adds the proposed values") {
				t.Errorf("the status promises values while the model catches up: %s", notes)
			}
			if now := s.amountOf("fancy") - s.amountOf("plain"); now < .9*gap {
				t.Fatalf("after run %d, the predicted difference fell from %.1f to %.1f", run, gap, now)
			}
		}
		status := s.job("job")
		if status.Release == before || !strings.Contains(string(status.Spec.Schema), "line3") {
			t.Errorf("release %d after %d, with %s", status.Release, before, status.Spec.Schema)
		}
		s.stopJob()
	}, withBrands)
}

func TestJobStatusSaysWhyProposalsWereRefused(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		mlp := func(d *job.Description) { d.Architecture.Name = "mlp" }
		s.send(s.fromFiles(mlp,
			func(d *job.Description) { d.Name, d.Model, d.Every = "base", "base", 0 }))
		s.until("a release", time.Minute, func() bool { return s.job("base").Release > 0 })
		tuned := s.fromFiles(mlp)
		tuned.Spec.Start = &choirv1.ReleaseRef{Model: "base", Version: 1}
		s.send(tuned)
		s.rests()
		s.importText(far, orderHeader+s.orders("luxury", 80, 40))
		if notes := fmt.Sprint(s.rests().Notes); strings.Contains(notes, "wait for the next run") ||
			!strings.Contains(notes, "not added: the job would lose its pretrained weights") {
			t.Error(notes)
		}
		s.stopJob()
	}, withBrands)
}

func TestShortRunsCatchUpAfterAMerge(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		short := func(d *job.Description) { withTrees(d); d.Rounds, d.Architecture.Rate = 2, .05 }
		s.send(s.fromFiles(short))
		for range 3 {
			s.rests()
		}
		before, wider := s.job("job").Release, *s.cfg.Schema.WithoutKeys()
		wider.Columns = slices.Clone(wider.Columns)
		wider.Columns[1].Categories = []string{"plain", "fancy", "luxury"}
		s.send(&choirv1.SubmitJobRequest{Update: s.recurring(&wider, short)})
		if s.rests().Release != before {
			s.t.Fatal("one run from scratch beat the served model")
		}
		// Another update must not end the catching up.
		s.send(&choirv1.SubmitJobRequest{Update: s.recurring(&wider, short,
			func(d *job.Description) { d.Every *= 2 })})
		for run := 0; s.rests().Release == before; run++ {
			if run == 6 {
				s.t.Fatal(describe(s.job("job")))
			}
		}
		s.stopJob()
	}, withBrands)
}

func TestProposedItemsAreRecommendedAtOtherShops(t *testing.T) {
	tier.Long.Require(t)
	baskets := func(s *shops, day int, pairs ...string) string {
		s.mu.Lock()
		defer s.mu.Unlock()
		csv := "customer,at,item\n"
		for i := range 40 * len(pairs) {
			customer := s.rng.Uint32()
			for visit, item := range strings.Fields(pairs[i%len(pairs)]) {
				csv += fmt.Sprintf("c%d,%d,%s\n", customer, 86400*(day+visit)+3600*i, item)
			}
		}
		return csv
	}
	withShops(t, 1, 1, 2, func(s *shops) {
		s.send(s.fromFiles(func(d *job.Description) { d.Recommend = model.RecommendBaskets }))
		s.rests()
		for i, pair := range []string{"pasta sauce", "rice beans"} {
			s.importText(s.Nodes()[1], baskets(s, 9100+20*i, pair, "tea milk"))
			status, items := s.rests(), strings.Fields(pair)
			s.serves(s.Nodes()[0], uint64(i+2), time.Minute)
			got := output[string](s, s.ask(s.Nodes()[0], history(items[0])), 0)
			if !slices.Contains(got[:2], items[1]) || s.proposes(s.Nodes()[1]) {
				t.Errorf("recommends %v for %s: %s; %v", got, items[0], status.Reason,
					s.status(s.Nodes()[1]).Told)
			}
		}
		s.stopJob()
	}, func(s *shops, cfg *FederationConfig) {
		var err error
		cfg.Schema, err = schemas.ParseSchema([]byte(`{"name": "purchases", "unit": "purchase",
			"label": "item", "grow": true, "baskets": true, "columns": [` + ownerColumn + `,
			{"name": "at", "kind": "time", "required": true},
			{"name": "history", "kind": "sequence", "length": 4, "max": 4, "of": "item", "by": "customer"},
			{"name": "item", "kind": "id", "min": 1, "max": 4, "required": true, "shareable": true,
				"categories": ["tea", "milk", "bread", "butter"]}]}`))
		s.must(err)
		cfg.WriteCSV = func(w io.Writer, _ []schemas.Row) error {
			_, err := io.WriteString(w, baskets(s, 9000, "tea milk", "bread butter"))
			return err
		}
	})
}
