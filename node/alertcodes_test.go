package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/importlog"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/moving"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/silence"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/training"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// pollAfter returns the poll that follows a reply. The coordinators allow figures and codes, and
// masked jobs use the given tables.
func pollAfter(t *testing.T, n *Node, inUse ...string) *choirv1.PollRequest {
	n.handlePollReply(t.Context(), n.pollRequest(nil), &choirv1.PollReply{Figures: true,
		MaskRules: &choirv1.MaskRules{AlertCodes: true, Tables: inUse}})
	return n.pollRequest(nil)
}

func maskTable(t *testing.T, n *Node, table *store.Store) {
	t.Helper()
	if err := n.trainer.Silence.Begin(n.trainer.RowsOf(table.Schema(), "")); err != nil {
		t.Fatal(err)
	}
}

func rejectImport(t *testing.T, table *store.Store) {
	t.Helper()
	if err := table.NoteRefusal(t.Context(), importlog.OtherColumns, "a.csv"); err != nil {
		t.Fatal(err)
	}
}

func wantCodes(t *testing.T, when string, c *choirv1.Condition, want string) {
	t.Helper()
	var got []string
	for _, code := range c.GetCodes() {
		got = append(got, code.Code+" "+code.Subject)
	}
	if strings.Join(got, ", ") != want {
		t.Errorf("%s: the codes are %q, want %q", when, got, want)
	}
}

func jobOn(schema *schemas.Schema) *training.Spec {
	return &training.Spec{JobSpec: &choirv1.JobSpec{Name: "job", Schema: schema.Encode()}}
}

func TestAMaskedNodeSendsCodesAndNothingElse(t *testing.T) {
	withLiveFigure(t, func(*Config) {}, func(t *testing.T, n *Node) {
		maskTable(t, n, n.Store())
		before := pollAfter(t, n)
		rejectImport(t, n.Store())
		after := n.pollRequest(nil)
		want := &choirv1.Condition{Withheld: "its rows are protected",
			DiskLow: before.Condition.DiskLow,
			Codes:   []*choirv1.AlertCode{{Code: "import", Subject: "toy"}}}
		if !proto.Equal(after.Condition, want) {
			t.Errorf("the condition is %v", after.Condition)
		}
		if told := strings.Join(n.disclosures(nil), "\n"); !strings.Contains(told,
			"code import for toy") {
			t.Errorf("the owner reads %s", told)
		}
		after.Condition.Codes = nil
		if !proto.Equal(before, after) {
			t.Errorf("the rejection changes the poll from %v to %v", before, after)
		}
		storetest.Import(t, n.Store(), store.Train, fedtest.Members(20))
		wantCodes(t, "after a good import", n.condition(), "")

		// Without a permission, the coordinators must keep the last codes.
		time.Sleep(permissionTTL + time.Second)
		if c := n.condition(); c != nil {
			t.Errorf("without a permission: %v", c)
		}
	})
}

func TestWhoSendsCodes(t *testing.T) {
	allowed := &choirv1.MaskRules{AlertCodes: true}
	for name, c := range map[string]struct {
		change func(*Config)
		rules  *choirv1.MaskRules
		why    string // empty if the node sends codes
	}{
		"an officer requires masks": {func(*Config) {}, allowed, ""},
		"an officer caps epsilon": {func(*Config) {}, &choirv1.MaskRules{},
			"coordinators allow none"},
		"a reply without rules": {func(*Config) {}, nil, "coordinators allow none"},
		"report: false": {func(c *Config) { c.Report = new(false) }, allowed,
			"report: false"},
		"a privacy policy": {func(c *Config) { c.Policy.Epsilon = 3 }, allowed,
			"privacy budget"},
		"a private round": {func(*Config) {}, allowed, "privacy budget"},
		// The fixture's nodes do not enrol, so they look like those of version 6.
		"an old policy": {func(c *Config) { c.Policy.Updates = "masked" }, allowed,
			"add alert_codes: true"},
		"old records": {func(c *Config) { _ = os.Mkdir(filepath.Join(c.Dir, masking.Dir), 0o700) },
			allowed, "add alert_codes: true"},
		"an owner who agrees": {func(c *Config) {
			c.Policy.Updates = "masked"
			c.AlertCodes = true
		}, allowed, ""},
	} {
		withLiveFigure(t, c.change, func(t *testing.T, n *Node) {
			if name == "a private round" {
				afterPrivateJob(n.trainer)
			}
			maskTable(t, n, n.Store())
			rejectImport(t, n.Store())
			n.handlePollReply(t.Context(), n.pollRequest(nil),
				&choirv1.PollReply{MaskRules: c.rules})
			if c.why == "" {
				wantCodes(t, name, n.condition(), "import toy")
				return
			}
			wantCodes(t, name, n.condition(), "")
			if told := strings.Join(n.disclosures(nil), "\n"); !strings.Contains(told, c.why) {
				t.Errorf("%s: the owner reads %s", name, told)
			}
		})
	}
}

func TestTheCodesOfAModelChangeOnlyOnTheNextDay(t *testing.T) {
	withDeliveries(t, deliveryModel(t), func(*Config) {}, func(t *testing.T, n *Node) {
		served, _ := n.server.Model("days")
		if err := n.trainer.Silence.Begin(n.trainer.RowsOf(served.Schema, "")); err != nil {
			t.Fatal(err)
		}
		n.refreshAlertCodes()
		askDeliveries(t, n, 50, "late", false)
		wantAlert(t, n, "drift: column late")
		n.refreshAlertCodes()
		wantCodes(t, "on the same day", pollAfter(t, n).Condition, "")
		time.Sleep(24 * time.Hour)
		n.refreshAlertCodes()
		wantCodes(t, "on the next day", pollAfter(t, n).Condition, "drift days")

		// The drift was measured in silence, so it stays a code.
		n.endSilence(jobOn(served.Schema))
		n.live.Flush(served)
		n.server.Swap(served, 2, [32]byte{2})
		c := pollAfter(t, n).Condition
		wantCodes(t, "after the silence", c, "drift days")
		if len(c.Models) != 1 || len(c.Models[0].Drifted) > 0 {
			t.Errorf("after the silence: %v", c)
		}
	})
}

func TestMasksSilenceOnlyTheirOwnTable(t *testing.T) {
	withLiveFigure(t, func(c *Config) { c.Queries = exactQueries }, func(t *testing.T, n *Node) {
		toy := n.Store()
		payments := fedtest.Must(n.tables.SetSchema("", nodetest.Payments(t)))
		maskTable(t, n, payments)
		rejectImport(t, toy)
		rejectImport(t, payments)
		req := pollAfter(t, n)
		c := req.Condition
		wantCodes(t, "with two rejections", c, "import "+payments.Schema().Name)
		if c.Withheld != "" || len(c.Tables) != 1 || !c.Tables[0].StillRefused ||
			c.DiskFreePercent > 0 ||
			len(c.Models) != 1 || len(c.Models[0].Rows) != 1 || len(c.MaskedTables) != 1 ||
			req.Report.Models[0].VerifiedOnly || !n.mayReportRelease("toy", 1) {
			t.Errorf("the poll is %v", req)
		}
		for table, answers := range map[*store.Store]bool{toy: true, payments: false} {
			query := jobOn(table.Schema())
			query.Declared.Query = true
			if err := n.trainer.AdmitQuery(query); (err == nil) != answers {
				t.Errorf("a query of %s: %v", table.Schema().Name, err)
			}
		}

		maskTable(t, n, toy)
		req = pollAfter(t, n)
		if c := req.Condition; len(c.Tables)+len(c.Models) > 0 ||
			!req.Report.Models[0].VerifiedOnly {
			t.Errorf("with both tables masked, the poll is %v", req)
		}
	})
}

func TestFiguresFromTheSilenceNeverLeave(t *testing.T) {
	withLiveFigure(t, func(*Config) {}, func(t *testing.T, n *Node) {
		job := jobOn(n.Store().Schema())
		maskTable(t, n, n.Store())
		time.Sleep(24 * time.Hour)
		storetest.Import(t, n.Store(), store.Train, fedtest.Members(70))
		n.live.Refresh(t.Context())
		rejectImport(t, n.Store())
		pollAfter(t, n, "toy")
		n.worker.Observe.Done(job)
		if c := pollAfter(t, n).Condition; c.Withheld == "" {
			t.Errorf("after a plain update beside a masked job: %v", c)
		}

		n.worker.Observe.Done(job)
		c := pollAfter(t, n).Condition
		wantCodes(t, "after the silence", c, "import toy")
		if len(c.Tables) != 1 || !proto.Equal(c.Tables[0], &choirv1.TableCondition{Table: "toy"}) ||
			len(c.Models) > 0 || n.mayReportRelease("toy", 1) {
			t.Errorf("after the silence: %v", c)
		}

		time.Sleep(24 * time.Hour)
		served, _ := n.server.Model("toy")
		n.live.Flush(served)
		n.server.Swap(served, 2, [32]byte{2})
		storetest.Import(t, n.Store(), store.Train, fedtest.Members(60))
		n.live.Refresh(t.Context())
		c = pollAfter(t, n).Condition
		if len(c.Models) != 1 || len(c.Models[0].Rows) != 1 || c.Models[0].Rows[0] != 60 ||
			c.Tables[0].ImportedMs == 0 || c.Tables[0].RefusedMs > 0 {
			t.Errorf("with the next release: %v", c)
		}
	})
}

func TestAMaskedRoundSilencesItsTableAlsoAfterAMove(t *testing.T) {
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		m := all[0]
		c.open(c.task(1, 1, 1), stepShares, all...)
		c.restart(m)
		files := fedtest.Must(moving.ReadFiles(m.dir, fedtest.Must(m.deps.dataKey(m.dir))))
		dir := t.TempDir()
		key := fedtest.Box(t, dir)
		c.ok(files.Write(dir, key))
		moved := fedtest.Must(silence.Open(dir, key.Sub("identity"), false, true))
		for _, r := range []*silence.Record{m.trainer.Silence, moved} {
			if silent, _ := r.Of(m.trainer.RowsOf(m.Store().Schema(), "")); !silent ||
				r.SilencesAll() || r.Promised() {
				t.Errorf("silent %v, all %v, promised %v", silent, r.SilencesAll(), r.Promised())
			}
		}
	})
}

// A new node was promised nothing, unless it takes over from a node of version 6.
func TestAPromiseOfSilenceMovesWithTheNode(t *testing.T) {
	dir := t.TempDir()
	key := fedtest.Box(t, dir)
	box := key.Sub("identity")
	if err := silence.Create(dir, box); err != nil {
		t.Fatal(err)
	}
	isNew := !fedtest.Must(silence.Open(dir, box, true, true)).Promised()
	if err := (moving.Files{}).Write(dir, key); err != nil {
		t.Fatal(err)
	}
	if !isNew || !fedtest.Must(silence.Open(dir, box, true, true)).Promised() {
		t.Errorf("the promise is wrong; new: %v", isNew)
	}
}
