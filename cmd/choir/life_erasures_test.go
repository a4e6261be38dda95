package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/audit"
)

// orderErasure has the officer order the erasure of a running shop's customer. The node owner may
// cancel the order.
func (l *life) orderErasure() bool {
	s := pick(l, l.running()...)
	if s == nil || s.train[0].customer == 0 {
		return false
	}
	gone, train, notes := s.train[0], slices.Clone(s.train), slices.Clone(s.notes)
	if l.kind.hasOrders() { // the last customer may have new values
		gone = pick(l, gone, s.train[len(s.train)-1])
	}
	order := l.order(fmt.Sprint(gone.customer), "--nodes "+s.name)
	s.notes = slices.DeleteFunc(s.notes, func(customer int64) bool { return customer == gone.customer })
	s.train = slices.DeleteFunc(s.train, func(r *rawRow) bool { return r.customer == gone.customer })
	s.erased = gone
	l.until("the order arrives", func() bool { return len(l.pending(s)) > 0 })
	l.checkRows(s)
	if l.kind.hasOrders() {
		l.settle()
	}
	if l.rng.IntN(2) == 0 {
		_, err := s.node.CancelErasures(l.t.Context(), []uint64{order})
		l.must(err)
		s.train, s.notes = train, notes
		l.until("the refusal is listed",
			func() bool { return l.outstandingAt(s, order) == s.name+":cancelled" })
		return true
	}
	for _, r := range train {
		if r.customer == gone.customer && r.id != 0 {
			s.blocked = append(s.blocked, r)
		}
	}
	for i := 0; l.outstandingAt(s, order) == s.name+":"; i++ {
		l.wait()
		if i == 6 {
			l.failf(rulePrinted, "%s is outstanding", l.outstanding(order))
		}
	}
	left, err := s.node.ShowOwner(l.t.Context(), fmt.Sprint(gone.customer))
	l.must(err)
	answer := l.outstandingAt(s, order)
	if left.Count() > 0 || answer == "" && len(left.Gaps()) > 0 ||
		answer != "" && answer != s.name+":partial" {
		l.failf(rulePrinted, "%q has signed, and keeps %d rows and the gaps %v", answer, left.Count(),
			left.Gaps())
	}
	return true
}

func (l *life) order(id, nodes string) uint64 {
	var given struct{ Order uint64 }
	l.must(json.Unmarshal([]byte(l.choir("privacy erase --owner-file %s %s -o json --context ./olga",
		l.write("id", "%s\n", id), nodes)), &given))
	l.must(os.Remove(l.path("id")))
	l.tell("   order %d for %s %s", given.Order, id, nodes)
	return given.Order
}

func (l *life) pending(s *lifeShop) []node.Erasure {
	status, err := s.node.Status()
	l.must(err)
	return status.Erasures
}

// outstanding returns the nodes that have not carried out an erasure order, for example "n1:
// n2:cancelled".
func (l *life) outstanding(order uint64) string {
	var all []struct {
		Order       uint64
		Outstanding []struct{ Node, Outcome string }
	}
	c := new(commandLine).Privacy.Erasures
	c.ListFlags = l.flags()
	l.read(&all, c.Run)
	var texts []string
	for _, e := range all {
		for _, n := range e.Outstanding {
			if e.Order == order {
				texts = append(texts, n.Node+":"+n.Outcome)
			}
		}
	}
	return strings.Join(texts, " ")
}

// outstandingAt is like outstanding for an order to one shop. It omits the shop's lost machines,
// which stay outstanding because they may still hold the rows.
func (l *life) outstandingAt(s *lifeShop, order uint64) string {
	isLost := func(text string) bool {
		name, moved := strings.CutSuffix(text, ":moved")
		return moved && slices.Contains(s.lost, name)
	}
	return strings.Join(slices.DeleteFunc(strings.Fields(l.outstanding(order)), isLost), " ")
}

func (l *life) until(what string, holds func() bool) {
	for end := time.Now().Add(time.Minute); ; {
		done := holds()
		time.Sleep(time.Second)
		if done {
			return
		}
		if time.Now().After(end) {
			l.failf(ruleWorks, "waited in vain until %s", what)
		}
	}
}

func (l *life) wantOutstanding(order uint64, want string) {
	l.until(fmt.Sprintf("%q are outstanding, not %q", want, l.outstanding(order)),
		func() bool { return l.outstanding(order) == want })
}

func (l *life) switchOff(s *lifeShop) {
	s.stop()
	s.node = nil
}

// filesWith returns the files in the test's directory tree whose name or content contains text.
func (l *life) filesWith(text string) (found []string) {
	l.must(filepath.WalkDir(l.dir, func(path string, _ fs.DirEntry, _ error) error {
		body, _ := os.ReadFile(path) // empty for a directory
		if strings.Contains(path, text) || bytes.Contains(body, []byte(text)) {
			found = append(found, strings.TrimPrefix(path, l.dir+"/"))
		}
		return nil
	}))
	return found
}

func (l *life) records() []audit.Record {
	file, err := os.ReadFile(l.exportLog())
	l.must(err)
	bundle, err := audit.DecodeBundle(file)
	l.must(err)
	var all []audit.Record
	for _, b := range bundle.Records {
		r, err := audit.Decode(b)
		l.must(err)
		all = append(all, r)
	}
	return all
}

// addLetters gives a running shop a table of letters from some customers.
func (l *life) addLetters(s *lifeShop, owner bool, customers ...string) {
	schema, err := rowsfile.ReadTableSchema(l.write("letters.yaml", `{name: letters, unit: letter,
  label: kind, columns: [{name: who, kind: id, hashed: true, owner: %v%s},
  {name: stars, kind: numeric, max: 1}, {name: kind, kind: boolean}]}`, owner,
		map[bool]string{false: ", min: 1, max: 99"}[owner]))
	l.must(err)
	_, err = s.node.Tables().SetSchema("", schema)
	l.must(err)
	l.importFile(s, "letters", store.Held, "who,stars,kind\n"+strings.Join(customers, ",1,yes\n")+",1,yes\n")
}

func (l *life) wantLetters(s *lifeShop, id string, visible, stored int) {
	status, err := s.node.Status()
	l.must(err)
	owned, err := s.node.ShowOwner(l.t.Context(), id)
	l.must(err)
	if status.Rows[store.Held] != visible || owned.Count() != stored {
		l.failf(rulePrinted, "%s uses %d letters and stores %d of the customer, want %d and %d", s.name,
			status.Rows[store.Held], owned.Count(), visible, stored)
	}
}

func TestErasureAcrossTheFleet(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	const anna = "anna-1984-zq"
	inShops(t, func(l *life) {
		holds, lacks, unowned, off := l.shops[0], l.shops[1], l.shops[2], l.shops[3]
		l.addLetters(holds, true, anna, "bo")
		l.addLetters(lacks, true, "bo")
		l.addLetters(unowned, false, "bo")
		l.addLetters(off, true, anna, "bo")
		stopLeader := l.stopCoordinator
		for _, address := range []string{"127.0.0.1:2", "127.0.0.1:3"} {
			l.joinCoordinator(address)
			l.choir("cluster approve c%d %s", l.coordinators, lifeRoot)
			time.Sleep(10 * time.Second)
		}
		l.choir("cluster status")
		time.Sleep(time.Minute)
		for _, s := range l.shops { // restart them so that their timers are in step
			l.switchOff(s)
			s.knows = l.address
		}
		l.must(os.CopyFS(l.path("copy"), os.DirFS(l.path(holds.name))))
		for _, s := range l.shops[:3] {
			l.switchOn(s)
		}

		order := l.order(anna, "--all-nodes")
		secret := fmt.Sprintf("%x", audit.OrdersOf(l.records())[0].Order.Secret[1:])
		time.Sleep(30 * time.Second)
		l.wantLetters(holds, anna, 1, 1)
		stopLeader()
		l.switchOff(holds)
		l.switchOn(holds)
		l.wantLetters(holds, anna, 1, 1)
		time.Sleep(10 * time.Minute)
		l.wantLetters(holds, anna, 1, 0)
		l.wantOutstanding(order, "n1: n2: n3: n4:")
		time.Sleep(5 * time.Minute)
		l.wantOutstanding(order, "n3:partial n4:")
		answers := audit.OrdersOf(l.records())[0].Answers
		if a, b := answers[holds.name], answers[lacks.name]; a != b {
			t.Errorf("a node with rows answers %+v, and one without %+v", a, b)
		}

		l.switchOn(off) // receives the id although the original leader is gone
		l.until("the order arrives", func() bool { return len(l.pending(off)) > 0 })
		l.wantLetters(off, anna, 1, 1)
		if files := l.filesWith(anna); len(files) > 0 || len(l.filesWith(secret)) == 0 {
			t.Errorf("the id is in %v, and its sealed blob in %v", files, l.filesWith(secret))
		}
		l.switchOff(off)
		l.choir("node erasures --cancel-all --config ./n4.yaml")
		l.switchOn(off)
		l.wantLetters(off, anna, 2, 1)
		l.wantOutstanding(order, "n3:partial n4:cancelled")
		time.Sleep(3 * time.Minute)
		for _, file := range l.filesWith(secret) {
			if strings.Contains(file, secret) && !strings.HasPrefix(file, "c1/") {
				t.Errorf("all have answered, and %s is still there", file)
			}
		}

		l.switchOff(holds) // restore an earlier copy of its directory
		l.must(os.RemoveAll(l.path(holds.name)))
		l.must(os.Rename(l.path("copy"), l.path(holds.name)))
		l.must(filepath.WalkDir(l.path(holds.name),
			func(path string, _ fs.DirEntry, _ error) error { return os.Chmod(path, 0o700) }))
		l.switchOn(holds)
		l.wantOutstanding(order, "n1:lost n3:partial n4:cancelled")
		l.checkLog()
		l.choir("audit report --out ./report.html")
		if files := l.filesWith(anna); len(files) > 0 {
			t.Errorf("the id is in %v", files)
		}
	})
}

func TestNodesLeave(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	inShops(t, func(l *life) {
		l.train("recommend: counts")
		runs, stopped := l.shops[3], l.shops[2]
		l.addLetters(stopped, true, "anna", "bo")
		l.order("anna", "--nodes n3")
		time.Sleep(30 * time.Second)
		l.must(runs.node.Leave(l.t.Context(), node.Leaving{}))
		l.switchOff(stopped)
		l.choir("node leave --config ./n4.yaml --receipt ./n4.receipt --yes") // waits for the node
		l.choir("node leave --config ./n3.yaml --receipt ./n3.receipt --keep-rows --yes")
		for name, want := range map[string]string{"n4": "left",
			"n3": "estate keys ledger left sent.log spare store.db store.erased store.expiry store.keys " +
				"tables"} {
			files, _ := fs.Glob(os.DirFS(l.path(name)), "*")
			if got := strings.Join(files, " "); got != want {
				spares, _ := fs.Glob(os.DirFS(l.path(name)), "spare/*")
				t.Errorf("%s has left %s behind, with %s; want %s", name, got, spares, want)
			}
		}
		if out := l.choir("data list --config ./n3.yaml --table letters -o json"); !strings.Contains(out,
			`"rows":1,`) || strings.Contains(out, "hidden") {
			t.Errorf("the kept letters, of which one was to be erased: %s", out)
		}

		l.shops = l.shops[:2]
		began, before := time.Now(), len(l.records())
		l.train("recommend: counts")
		withdrawn := 0
		for i, record := range l.records() {
			switch r := record.(type) {
			case *audit.Withdrawn:
				withdrawn++
			case *audit.RoundOpened:
				if i >= before && len(r.Cohort) != 2 {
					t.Errorf("a round invites %v", r.Cohort)
				}
			case *audit.Incident, *audit.NodeRevoked:
				t.Errorf("the log has %+v", r)
			}
		}
		if took := time.Since(began); withdrawn != 2 || took > 30*time.Second {
			t.Errorf("%d withdrawals are recorded, and the next job takes %v", withdrawn, took)
		}
		l.checkLog()
	})
}
