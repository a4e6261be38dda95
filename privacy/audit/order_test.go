package audit

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"choir.example/privacy/seal"
)

func TestRulesOfOrders(t *testing.T) {
	f := found(t, 1, "a")
	person := func(role seal.Role, name string) *seal.Credential {
		key := f.key()
		return &seal.Credential{Key: key, Chain: f.certify(role, name, key, month)}
	}
	people := map[string]*seal.Credential{"olga": person(seal.RoleOfficer, "olga"),
		"ada": person(seal.RoleOperator, "ada"), "al": person(seal.RoleAuditor, "al"),
		"eve": person(seal.RoleOfficer, "eve")}
	f.genesis.Officers = [][32]byte{seal.KeyFingerprint(people["olga"].Key.Public().(ed25519.PublicKey))}
	first := nth[*Released](&tale{f.story()}, 0)
	order := func(by string, change func(*Order)) *Order {
		o := &Order{Cluster: "shop", Number: 1, Action: OrderRecall, Reason: "why", Model: "model",
			Version: 1, Job: "j", Blobs: first.Blobs(), By: by, TimeMS: noon.UnixMilli()}
		if change != nil {
			change(o)
		}
		o.Sign(people[by])
		return o
	}
	erases := func(nodes ...string) func(*Order) {
		return func(o *Order) {
			*o = Order{Cluster: "shop", Number: 1, Action: OrderErase, Nodes: nodes, Secret: dig(1), By: o.By,
				TimeMS: o.TimeMS}
		}
	}
	repeats := func(first uint64, nodes ...string) *Order {
		return order("olga", func(o *Order) {
			erases(nodes...)(o)
			o.Number, o.Repeats = 2, first
		})
	}
	second := func(by, action string, nodes ...string) *Order {
		return order(by, func(o *Order) {
			erases(nodes...)(o)
			o.Number, o.Action, o.Secret, o.Reason = 2, action, [32]byte{}, "why"
		})
	}
	phone, other := "device-"+strings.Repeat("0", 28), "device-"+strings.Repeat("1", 28)
	recall, erasure := order("ada", nil), order("olga", erases("m"))
	// In story, the nodes m and n have the keys 0 and 1.
	answer := func(o *Order, node string, key byte, outcome string, at int64) Confirmation {
		c := Confirmation{Node: node, Order: 1, Outcome: outcome, TimeMS: at}
		c.Sign(o.Digest(), ed25519.NewKeyFromSeed(append(make([]byte, 31), key)))
		return c
	}
	batch := func(all ...Confirmation) Record { return &OrdersConfirmed{all} }
	done, again := answer(recall, "m", 0, OutcomeDone, 5), copyOf(first)
	again.Version = 2
	// File 7 has the same weights as the released file.
	copied := &Weights{[]FileWeights{{made(1), dig(50)}, {dig(7), dig(50)}}}
	submit, start := &JobSubmitted{"k", dig(9)}, &StartModel{"k", dig(7), "", 0, "ada"}
	push := &Released{"web", 1, "k", 0, []Variant{{Name: "float32", Blob: dig(7), Published: true}}}
	for i, c := range []struct {
		records []Record
		want    string
	}{
		{[]Record{recall, batch(done, answer(recall, "n", 1, OutcomeDone, 5))}, ""},
		{[]Record{order("olga", nil)}, ""},
		{[]Record{erasure, batch(answer(erasure, "m", 0, OutcomeDone, 5)),
			batch(answer(erasure, "m", 0, OutcomeLost, 6))}, ""},

		{[]Record{order("al", nil)}, "auditor al may not recall"},
		{[]Record{order("ada", erases("m"))}, "operator ada may not erase"},
		{[]Record{order("eve", nil)}, "officer eve: identity is not enrolled"},
		{[]Record{&PersonRevoked{sha256.Sum256(people["ada"].Chain[0])}, recall}, "was revoked"},
		{[]Record{order("ada", func(o *Order) { o.By = "olga" })}, "which was issued to ada"},
		{[]Record{order("ada", func(o *Order) { o.Cluster = "other" })}, "in federation shop"},
		{[]Record{order("ada", func(o *Order) { o.TimeMS += 2 * month.Milliseconds() })}, "expired"},
		{[]Record{order("ada", func(o *Order) { o.Reason = " " })}, "a reason"},
		{[]Record{order("ada", func(o *Order) { o.Reason = "a\nb" })}, "a single line"},
		{[]Record{order("ada", func(o *Order) { o.Blobs = o.Blobs[:1] })}, "variants do not match"},
		{[]Record{order("ada", func(o *Order) { o.Version, o.Job, o.Blobs = 2, "", nil })}, "no release 2"},
		{[]Record{order("olga", erases("n", "m"))}, "a sorted list of distinct nodes"},
		{[]Record{order("olga", erases("x"))}, "not enrolled"},
		{[]Record{erasure, repeats(1, "m")}, ""},
		{[]Record{erasure, repeats(1, "m", "n")}, `order 1 does not include node "n"`},
		{[]Record{erasure, repeats(2, "m")}, "only the first erasure order for a customer"},
		{[]Record{recall, repeats(1, "m")}, "only the first erasure order for a customer"},
		{[]Record{order("ada", func(o *Order) { o.Repeats = 1 })}, "a recall order must have"},
		{[]Record{recall, recall}, "the next number is 2"},
		{[]Record{recall, order("ada", func(o *Order) { o.Number = 2 })}, "already"},

		{[]Record{erasure, second("olga", OrderEraseDevice, "m")}, "must name one device"},
		{[]Record{erasure, second("olga", OrderEraseDevice, phone, other)}, "must name one device"},
		{[]Record{erasure, second("ada", OrderEraseDevice, phone)}, "operator ada may not"},
		{[]Record{erasure, &NodeRevoked{"m"}, second("olga", OrderClose, "m")}, ""},
		{[]Record{erasure, &NodeRevoked{"m"}, second("ada", OrderClose, "m")}, "may not close"},
		{[]Record{erasure, second("olga", OrderClose, "m")}, "still a member"},
		{[]Record{erasure, second("olga", OrderClose)}, "must have one node"},
		{[]Record{recall, &NodeRevoked{"m"}, second("olga", OrderClose, "m")}, "no open erasure"},
		{[]Record{erasure, batch(answer(erasure, "m", 0, OutcomeUnverified, 5))}, "unknown outcome"},

		{[]Record{recall, batch()}, "the batch of confirmations is empty"},
		{[]Record{batch(done)}, "the order does not exist or does not apply"},
		{[]Record{recall, batch(answer(recall, "m", 1, OutcomeDone, 5))}, "signature"},
		{[]Record{erasure, batch(done)}, "signature"},
		{[]Record{erasure, batch(answer(erasure, "n", 1, OutcomeDone, 5))},
			"the order does not exist or does not apply"},
		{[]Record{recall, batch(answer(recall, "m", 0, "fine", 5))}, "unknown outcome"},
		{[]Record{recall, batch(done, done)}, "duplicate confirmation"},
		{[]Record{recall, batch(done), batch(answer(recall, "m", 0, OutcomeLost, 6)), batch(done)},
			"is not newer than"},

		{[]Record{recall, &RolledOut{"model", 2, 100, 1, "ada", false}, again}, "uses a recalled model"},
		{[]Record{&RolledOut{"model", 2, 10, 1, "ada", false}, again, recall,
			&RolledOut{"model", 2, 100, 0, "ada", false}}, "uses a recalled model"},
		{[]Record{recall, &JobSubmitted{"k", dig(9)}, &StartModel{"k", dig(7), "model", 1, "ada"}},
			"uses a recalled model"},
		{[]Record{recall, &JobSubmitted{"k", dig(9)}, &StartModel{"k", made(1), "", 0, "ada"}},
			"uses a recalled model"},
		{[]Record{recall, &JobSubmitted{"k", dig(9)}, &RoundOpened{Job: "k", Round: 1, Model: made(1)}},
			"uses a recalled model"},

		{[]Record{copied, submit, start, push, recall}, ""},
		// valid under protocol 3, and after an upgrade
		{[]Record{recall, submit, start, push, copied}, ""},
		{[]Record{copied, recall, submit, start}, "uses a recalled model"},
		{[]Record{recall, submit, start, copied, push}, "uses a recalled model"},
		{[]Record{copied, recall, order("ada", func(o *Order) { o.Number = 2 })}, "already"},
		{[]Record{copied, &Weights{[]FileWeights{{dig(7), dig(51)}}}},
			"already recorded with different weights"},
		{[]Record{&Weights{[]FileWeights{{Blob: dig(7)}}}}, "a zero digest"},
		{[]Record{&Weights{}}, "no file"},
	} {
		records := append(f.story(), c.records...)
		_, err := replay(encoded(records))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("case %d: %v, want %q", i, err, c.want)
		}
		if want := map[int]string{0: "[o]", 1: "[m n o]", 2: "[m]"}[i]; want != "" {
			if got := fmt.Sprint(OrdersOf(records)[0].Outstanding()); got != want {
				t.Errorf("case %d: outstanding %s, want %s", i, got, want)
			}
		}
	}
}

func TestDescendants(t *testing.T) {
	var records []Record
	add := func(r ...Record) { records = append(records, r...) }
	release := func(version uint64, job string, blob byte) {
		add(&Released{"m", version, job, 1, []Variant{{Blob: dig(blob), Published: true}}})
	}
	train := func(job string, from, to byte) {
		add(&RoundOpened{Job: job, Model: dig(from)}, &RoundClosed{Job: job, Model: dig(to)})
	}
	release(1, "daily", 1)
	train("daily", 1, 2)
	release(2, "daily", 2)
	train("daily", 2, 3)
	release(3, "daily", 3)
	add(&RolledOut{Model: "m", Version: 4, From: 1})
	release(4, "daily", 1)
	train("daily", 1, 5) // starts from a model older than release 2
	release(5, "daily", 5)
	add(&StartModel{Job: "child", Blob: dig(30), Model: "m", Version: 3})
	train("child", 30, 31)
	train("child", 31, 6)
	release(6, "child", 6)
	add(&RolledOut{Model: "m", Version: 7, From: 2})
	release(7, "daily", 2)
	add(&StartModel{Job: "push", Blob: dig(31)})
	release(8, "push", 31)
	add(&Baseline{Job: "other", Model: "m", Version: 8, Start: dig(80)})
	train("other", 80, 9)
	release(9, "other", 9)
	add(&StartModel{Job: "stranger", Blob: dig(99)})
	release(10, "stranger", 99)
	for version, want := range map[uint64]string{2: "3<2 6<3 7=2 8<3 9<8 ", 7: "2=7 3<7 6<3 8<3 9<8 ",
		5: "", 8: "6<8 9<8 ", 11: ""} {
		got := ""
		for _, d := range Descendants(records, "m", version) {
			got += fmt.Sprint(d.Version, map[bool]string{false: "<", true: "="}[d.Same], d.Parent.Version, " ")
		}
		if got != want {
			t.Errorf("of release %d: %q, want %q", version, got, want)
		}
	}
}
