package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/daemon"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
)

// killSwitch simulates kill -9 at a chosen event. The events are connections and reads of random
// bytes, one of which precedes every encrypted write. At the event, it saves the directory and
// cuts the network. The directory is later reset to that copy, which undoes any orderly cleanup.
type killSwitch struct {
	mu     sync.Mutex
	left   int // events until the kill; 0 means never
	dir    string
	files  map[string][]byte // nil until the kill
	cancel func()
}

func (k *killSwitch) event() (killed bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.left--; k.left == 0 {
		k.files = map[string][]byte{}
		_ = filepath.WalkDir(k.dir, func(path string, _ fs.DirEntry, _ error) error {
			if b, err := os.ReadFile(path); err == nil {
				k.files[path] = b
			}
			return nil
		})
		k.cancel()
	}
	return k.files != nil
}

func (k *killSwitch) Read(b []byte) (int, error) {
	k.event()
	return rand.Read(b)
}

var errKilled = errors.New("killed")

type moveStep func(context.Context, node.Config, node.Deps) error

// runKilled runs a step on a machine, and kills it at the given event.
func (m *removal) runKilled(machine string, event int, step moveStep) error {
	file, err := localnode.ReadConfig(m.path(machine + ".yaml"))
	m.must(err)
	file.HTTP = ""
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	k := &killSwitch{left: event, dir: file.Dir, cancel: cancel}
	err = step(ctx, file.Config(), node.Deps{Log: m.log(machine), Now: time.Now, Rand: k,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			if k.event() {
				return nil, errKilled
			}
			return m.network.Dialer(machine)(ctx, address)
		}})
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.files == nil {
		return err
	}
	m.must(os.RemoveAll(k.dir))
	for path, b := range k.files {
		m.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, b, 0o600)))
	}
	return errKilled
}

func (m *removal) canStart(machine string) bool {
	return m.runKilled(machine, 0, func(_ context.Context, cfg node.Config, deps node.Deps) error {
		n, err := node.New(cfg, deps)
		if err != nil {
			return err
		}
		return n.Close()
	}) == nil
}

// moveSteps returns the work of choir node move and of choir join.
func (m *removal) moveSteps(to string) (export, restore moveStep) {
	m.write(to+".yaml", "name: %[1]s\ndir: %[1]s\n%s\n", to, m.policy)
	token, err := daemon.ReadToken(m.token("node"))
	m.must(err)
	var file bytes.Buffer
	export = func(ctx context.Context, cfg node.Config, deps node.Deps) error {
		if n, err := node.New(cfg, deps); err == nil {
			m.must(errors.Join(n.BeginMove(ctx, node.Move{To: to}), n.Close()))
		}
		file.Reset()
		return node.ExportMove(ctx, cfg, deps, to, &file)
	}
	return export, func(ctx context.Context, cfg node.Config, deps node.Deps) error {
		return node.ImportMove(ctx, cfg, deps, token, bytes.NewReader(file.Bytes()))
	}
}

func (m *removal) move(from *lifeShop, to string) *lifeShop {
	from.stop()
	export, restore := m.moveSteps(to)
	m.must(m.runKilled(from.name, 0, export))
	m.must(m.runKilled(to, 0, restore))
	return m.startMoved(to)
}

func (m *removal) startMoved(name string) *lifeShop {
	s := &lifeShop{name: name, knows: m.address}
	m.switchOn(s)
	time.Sleep(5 * time.Second)
	return s
}

// fillValidation imports the rows of the last fill under other keys.
func (m *removal) fillValidation(s *lifeShop) {
	rows, err := os.ReadFile(m.path("visits.csv"))
	m.must(err)
	m.write("held.csv", "%s", strings.ReplaceAll(strings.TrimSpace(string(rows)), "\n", "\nv"))
	m.on(s, true, "200 rows added", "data import --part validation ./held.csv")
}

func (m *removal) addCustomers(s *lifeShop) {
	m.write("sales.yaml", "{name: sales, unit: sale, label: z, columns: [{name: who, owner: true},\n"+
		"  {name: w, kind: numeric, max: 10}, {name: z, kind: boolean, required: true}]}\n")
	m.write("sales.csv", "who,w,z\nanna,1,true\nben,2,false\ncleo,3,true\ndan,4,true\n")
	m.on(s, true, "4 rows added", "data import --schema ./sales.yaml --part train ./sales.csv")
}

// The shop moves again and again. In the nth move, both sides are killed at their nth event.
func TestMoveSurvivesAKillAtEveryStep(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	moveShop(t, ownLimit, func(m *removal, n1 *lifeShop) {
		m.train(2, "", shops(n1), n1)
		m.addCustomers(n1)
		m.on(n1, false, "erased 1 row", "data erase --owner anna --yes") // visits has no owners
		want, from, kills := m.status(n1).Tables, "n1", 0
		n1.stop()
		for event, before := 1, -1; kills > before; event++ {
			before = kills
			to := fmt.Sprint("m", event)
			export, restore := m.moveSteps(to)
			for i, machine := range []string{from, to} {
				step := []moveStep{export, restore}[i]
				if err := m.runKilled(machine, event, step); !errors.Is(err, errKilled) {
					m.must(err)
					continue
				}
				kills++
				if m.canStart(to) || machine == to && m.canStart(from) {
					m.failf(ruleWorks, "a node can start after %s was killed at event %d", machine, event)
				}
				m.must(m.runKilled(machine, 0, step))
			}
			arrived, err := node.ReadMove(m.path(to))
			m.must(err)
			m.must(m.runKilled(from, 0, func(ctx context.Context, cfg node.Config, deps node.Deps) error {
				return node.FinishMoveAndReport(ctx, cfg, deps, arrived.Code)
			}))
			from = to
		}
		t.Logf("%d kills", kills)
		last := m.startMoved(from)
		if got := m.status(last).Tables; !reflect.DeepEqual(got, want) || kills < 20 {
			m.failf(ruleWorks, "after %d kills, the tables are %+v; want %+v", kills, got, want)
		}
		m.wantSpent(last, 2, 0)
		m.train(2.5, "", shops(last))
		m.train(1.5, "", shops(last), last)
		m.write("anna.csv", "who,w,z\nanna,9,true\neve,9,true\n")
		m.on(last, true, "1 row added", "data import --table sales ./anna.csv")
	})
}

func TestRecurringPrivateJobContinuesAfterAMove(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, ownLimit, func(m *removal, n1 *lifeShop) {
		m.writeJobFile("{name: j, schema: visits.yaml, architecture: {name: logistic}, rounds: " +
			"2,\n  minimum_cohort: 1, every: 24h, window: 7d, validation: visits.csv,\n" +
			"  privacy: {protect: example, epsilon: 3}}\n")
		m.choir("job submit ./job.yaml")
		time.Sleep(30 * time.Second)
		before := m.status(n1).Spent.Epsilon
		n2 := m.move(n1, "n2")
		n2.stop()
		m.stopCoordinator()
		time.Sleep(25 * time.Hour)
		m.startCoordinator(nil)
		m.switchOn(n2)
		time.Sleep(2 * time.Minute)
		if s := m.status(n2); s.Spent.Epsilon <= before || len(s.Declined) > 0 {
			m.failf(ruleWorks, "n2 has spent %v after %v, and declined %+v", s.Spent.Epsilon, before,
				s.Declined)
		}
	})
}

func TestMoveReplacesALostSuccessorWithoutARefund(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, ownLimit, func(m *removal, n1 *lifeShop) {
		n1.stop()
		export, restore := m.moveSteps("n2")
		m.must(m.runKilled("n1", 0, export))
		m.stopCoordinator()
		time.Sleep(8 * 24 * time.Hour)
		m.startCoordinator(nil)
		m.wantText(fmt.Sprint(m.runKilled("n2", 0, restore)), "expired")
		n2 := m.move(n1, "n2")
		m.train(2, "", shops(n2), n2)

		export, restore = m.moveSteps("n3")
		m.must(m.runKilled("n1", 0, export))
		m.wantText(fmt.Sprint(m.runKilled("n3", 0, restore)), "choir cluster revoke n2")
		if m.canStart("n3") {
			m.failf(ruleWorks, "n3 can start beside n2")
		}
		n2.stop()
		m.choir("cluster revoke n2 --yes")
		m.must(m.runKilled("n3", 0, restore))
		n3 := m.startMoved("n3")
		m.wantSpent(n3, 2, 0)
		if !m.move(n3, "n4").node.Store().IsCatchingUp() {
			m.failf(ruleWorks, "keys that only n2 has seen can get a second budget")
		}
	})
}

func TestMoveCarriesErasureOrders(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, "erasures: {delay: 5m}", func(m *removal, n1 *lifeShop) {
		m.capAt(3)
		m.on(n1, true, "", "data drop visits --yes")
		m.addCustomers(n1)
		m.choir("privacy erase --owner anna --nodes n1 --context ./olga")
		time.Sleep(16 * time.Minute)
		m.choir("privacy erase --owner ben --nodes n1 --context ./olga")
		time.Sleep(30 * time.Second)
		n1.stop()
		m.choir("privacy erase --owner cleo --nodes n1 --context ./olga")
		n2 := m.move(n1, "n2")
		if s := m.status(n2); len(s.Erasures) != 1 || s.Rows["train"] != 2 {
			m.failf(ruleWorks, "n2 has orders %+v and rows %v; want ben's row hidden", s.Erasures, s.Rows)
		}
		m.wantText(m.choir("privacy erasures"), "n2 (took over the rows in a move")
		time.Sleep(16 * time.Minute)
		// Only the order that the old node never received is outstanding on its successor.
		open := m.choir("privacy erasures")
		if len(m.status(n2).Erasures) > 0 || strings.Count(open, "n2 (") != 1 {
			m.failf(ruleWorks, "the open orders are:\n%s", open)
		}
		m.choir("privacy erase --owner cleo --again 3 --context ./olga")
		time.Sleep(30 * time.Second)
		if rows := m.status(n2).Rows; rows["train"] != 1 {
			m.failf(ruleWorks, "n2 has rows %v; want 1", rows)
		}
	})
}

// finishMove runs choir node move --finish, and returns its JSON output.
func (m *removal) finishMove(from string) string {
	move, err := node.ReadMove(m.path(from))
	m.must(err)
	return m.choir("node move --config ./%s.yaml --finish %s -o json", from, move.Code)
}

func TestMovedNodesAreOutstandingUntilTheyFinish(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, "erasures: {delay: 5m}", func(m *removal, n1 *lifeShop) {
		m.capAt(3)
		m.on(n1, true, "", "data drop visits --yes")
		m.addCustomers(n1)
		pending := m.order("anna", "--all-nodes")
		time.Sleep(30 * time.Second)
		m.move(m.move(n1, "n2"), "n3")
		later := m.order("ben", "--all-nodes")
		m.wantOutstanding(later, "n1:moved n2:moved n3:")

		m.stopCoordinator()
		m.wantText(m.finishMove("n2"), `"recorded":false`)
		for _, name := range []string{"store.db", "tables", "keys", "identity"} {
			if _, err := os.Stat(m.path("n2/" + name)); err == nil {
				m.failf(ruleWorks, "n2 still has %s", name)
			}
		}
		m.startCoordinator(nil)
		m.wantOutstanding(later, "n1:moved n2:moved n3:")
		for range 2 {
			m.wantText(m.finishMove("n2"), `"recorded":true`)
		}
		m.wantOutstanding(pending, "n1:moved n3:inherited")
		time.Sleep(16 * time.Minute)
		m.wantOutstanding(later, "n1:moved")

		list := func() string {
			out, notes, _ := m.command("privacy erasures --all")
			return out + notes
		}
		m.wantText(list(), "Unfinished moves: n1 to n3.")
		_, refusal, _ := m.command("privacy close n3 --reason lost --context ./olga")
		m.wantText(refusal, "still a member")
		m.choir("privacy close n1 --reason lost --context ./olga")
		m.wantText(m.choir("privacy erasures"), "no open erasure orders")
		m.wantText(list(), "2 of 3 (unverified: n1)")
		m.finishMove("n1")
		if text := list(); strings.Count(text, "3 of 3") != 2 || strings.Contains(text, "n1") {
			m.failf(ruleWorks, "after all moves have finished:\n%s", text)
		}
	})
}

func TestMovedRowsAreNotUnseenAndModelsStayBehind(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, "", func(m *removal, n1 *lifeShop) {
		m.writeJobFile("{name: j, schema: visits.yaml, architecture: {name: logistic}, rounds: " +
			"2,\n  minimum_cohort: 1}\n")
		m.fillValidation(n1)
		m.choir("job submit ./job.yaml")
		time.Sleep(30 * time.Second)
		m.fill(n1)
		rows := m.status(n1).Rows
		m.write("n1/personal-00.choir", "stays")
		n2 := m.move(n1, "n2")
		if _, err := os.Stat(m.path("n2/personal-00.choir")); err == nil ||
			!maps.Equal(m.status(n2).Rows, rows) {
			m.failf(ruleWorks, "n2 has a personal model, or has rows %v", m.status(n2).Rows)
		}
		m.fill(n2)
		time.Sleep(time.Minute)
		if live := m.status(n2).Live; len(live) != 1 || live[0].Days[0].Rows != 200 {
			m.failf(ruleWorks, "the live metrics are %+v; want only the 200 new rows\n%s", live,
				m.choir("job show j"))
		}
	})
}

func TestRetiredNodeFinishesItsMoveByLeaving(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, ownLimit, func(m *removal, n1 *lifeShop) {
		n1.stop()
		m.choir("data backup ./rows --config ./n1.yaml --passphrase-file ./pass --yes --successor n2")
		m.on(m.machine("n2"), true, "", "data restore ./rows")
		m.finishesMove("n1", "n2",
			func() { m.choir("node leave --config ./n1.yaml --receipt ./n1.receipt --yes") })
	})
}
