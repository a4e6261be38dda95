package main

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// removal is a federation in virtual time whose one shop moves between machines.
type removal struct {
	*life
	policy     string // the policy of every machine
	jobs, rows int    // counts so far
}

// moveShop runs an end-to-end test that starts with node n1, which has rows and has spent no
// privacy budget.
func moveShop(t *testing.T, policy string, story func(m *removal, n1 *lifeShop)) {
	synctest.Test(t, func(t *testing.T) {
		m := &removal{life: newLife(t, 0), policy: policy}
		defer m.end()
		fault := faultOf(func() {
			m.write("pass", "many voices, one song\n")
			m.write("visits.yaml", "{name: visits, unit: visit, label: y, columns: [{name: id, key: true},\n"+
				"  {name: x, kind: numeric, max: 10}, {name: y, kind: boolean, required: true}]}\n")
			m.bootstrapCoordinator()
			n1 := m.machine("n1")
			m.fill(n1)
			story(m, n1)
			m.choir("audit export ./log.bundle") // the export also verifies the log
		})
		if fault != nil {
			t.Fatal(fault.text)
		}
	})
}

func (m *removal) machine(name string) *lifeShop {
	s := &lifeShop{name: name}
	m.write(name+".yaml", "name: %[1]s\ndir: %[1]s\n%s\n", name, m.policy)
	m.switchOn(s)
	return s
}

// on runs a command on a machine, with its node stopped, and checks that the output contains want.
func (m *removal) on(s *lifeShop, succeeds bool, want, line string) {
	s.stop()
	if strings.HasPrefix(line, "data backup") || strings.HasPrefix(line, "data restore") {
		line += " --passphrase-file ./pass"
	}
	out, messages, ok := m.command(line + " --config ./" + s.name + ".yaml")
	if ok != succeeds || !strings.Contains(out+messages, want) {
		m.failf(ruleWorks, "%s: choir %s: success %v, want %q:\n%s%s", s.name, line, ok, want, out,
			messages)
	}
	m.switchOn(s)
	time.Sleep(5 * time.Second)
}

// fill imports rows with new keys.
func (m *removal) fill(s *lifeShop) {
	text := "id,x,y\n"
	for i := range 200 {
		text += fmt.Sprintf("%d,%d,%v\n", m.rows+i, i%10, i%10 > 4)
	}
	m.rows += 200
	m.write("visits.csv", "%s", text)
	m.on(s, true, "200 rows added", "data import --schema ./visits.yaml --part train ./visits.csv")
}

func (m *removal) capAt(epsilon int) {
	m.choir("credential request officer --name olga --out ./olga.csr --context ./olga")
	m.choir("credential create officer --request ./olga.csr --out ./olga.crt %s", lifeRoot)
	m.choir("credential install ./olga.crt --context ./olga --from ./ops")
	m.choir("cluster policy --epsilon %d --context ./olga", epsilon)
}

// train runs a private job and checks that exactly the nodes in want complete it.
func (m *removal) train(epsilon float64, keys string, all []*lifeShop, want ...*lifeShop) {
	m.jobs++
	name := fmt.Sprint("j", m.jobs)
	m.write("job.yaml", "name: %s\nschema: visits.yaml\narchitecture: {name: mlp, hidden: [2]}\n"+
		"rounds: 2\nminimum_cohort: 1\npublish: none\nprivacy: {protect: example, epsilon: %v}\n%s\n",
		name, epsilon, keys)
	m.choir("job submit ./job.yaml")
	time.Sleep(20 * time.Second)
	for _, s := range all {
		status := m.status(s)
		did := slices.ContainsFunc(status.Jobs,
			func(p node.JobPart) bool { return p.Job == name && p.Counted == 3 })
		if did != slices.Contains(want, s) {
			m.failf(ruleWorks, "%s in job %s: %+v, declined %+v\n%s", s.name, name, status.Jobs,
				status.Declined, m.choir("job show %s", name))
		}
	}
	m.try("job stop %s", name)
}

func (m *removal) status(s *lifeShop) *node.Status {
	status, err := s.node.Status()
	m.must(err)
	return status
}

// wantSpent checks a node's own ledger.
func (m *removal) wantSpent(s *lifeShop, epsilon float64, holds int) {
	var got node.Spent
	if spent := m.status(s).Spent; spent != nil {
		got = *spent
	}
	var held []node.Hold
	if got.Standing != nil {
		held = got.Standing.Holds
	}
	if got.Epsilon < epsilon-.05 || got.Epsilon > epsilon+.05 || len(held) != holds {
		m.failf(ruleWorks, "%s has spent %v with holds %+v, want %v and %d", s.name, got.Epsilon, held,
			epsilon, holds)
	}
}

func (m *removal) wantText(text, want string) {
	if !strings.Contains(text, want) {
		m.failf(ruleWorks, "want %q in:\n%s", want, text)
	}
}

func shops(all ...*lifeShop) []*lifeShop { return all }

const ownLimit = "policy: {epsilon: 3}"

func TestFinalLedgerPassesWhatIsLeftToOneSuccessor(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, ownLimit, func(m *removal, n1 *lifeShop) {
		m.on(n1, true, "", "data backup ./early")
		m.train(2, "", shops(n1), n1)
		n2, n3 := m.machine("n2"), m.machine("n3")
		m.on(n2, true, "is treated as exhausted", "data restore ./early")
		m.on(n3, true, "choir node retire FILE --successor NAME on n1", "data restore ./early")
		m.on(n1, true, "has retired", "node retire --successor n2 --yes ./final")
		m.on(n1, false, "cannot transfer it twice", "node retire --successor n3 --yes ./other")
		m.train(1, "", shops(n1, n2, n3))

		final, err := os.ReadFile(m.path("final"))
		m.must(err)
		m.write("forged", "%s", bytes.Replace(final, []byte(`"rounds":2`), []byte(`"rounds":0`), 1))
		m.on(n2, false, "modified after it was signed", "node succeed --final-ledger ./forged")
		at := bytes.LastIndex(final, []byte("\x02n2"))
		m.write("forged", "%s\x02n3%s", final[:at], final[at+3:])
		m.on(n3, false, "was not signed by node", "node succeed --final-ledger ./forged")
		m.on(n3, false, `transferred its ledger to "n2"`, "node succeed --final-ledger ./final")
		m.wantSpent(n2, 0, 1)

		m.on(n2, true, "epsilon 1.998", "node succeed --final-ledger ./final")
		m.wantSpent(n2, 2, 0)
		m.wantText(m.choir("audit report -o json"),
			"node n2 took over from n1 using that node's signed final ledger")
		m.wantText(m.choir("cluster nodes"), "revoked")
		m.on(n3, true, "", "node succeed --trust-log")
		m.on(n3, true, "node n2 also holds these rows", "node status")
		m.train(2.5, "", shops(n2, n3))
		m.train(1.5, "", shops(n2, n3), n2)

		spent := m.status(n2).Spent.Epsilon // neither the backup nor the final ledger may reduce this
		m.on(n2, true, "", "data drop visits --yes")
		m.on(n2, true, "is the successor of n1", "data restore ./early --final-ledger ./final")
		m.wantSpent(n2, spent, 0)
	})
}

// Without a node policy, only the coordinators' epsilon cap protects the rows.
func TestCapFollowsTheRows(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, "", func(m *removal, n1 *lifeShop) {
		m.capAt(3)
		m.train(3, "", shops(n1), n1)
		m.on(n1, true, "", "data backup --successor n2 --yes ./last")
		n2, n3 := m.machine("n2"), m.machine("n3")
		m.on(n3, true, `transferred its ledger to "n2"`, "data restore ./last")
		m.on(n2, true, "epsilon 3.00", "data restore ./last")
		m.wantSpent(n2, 3, 0)
		m.train(1, "", shops(n2, n3))
		var report struct {
			Nodes []struct{ Epsilon float64 }
		}
		m.must(json.Unmarshal([]byte(m.choir("audit report -o json")), &report))
		if got := report.Nodes[1].Epsilon; got < 2.95 || got > 3 {
			m.failf(ruleWorks, "the report has epsilon %v for n2, want 3", got)
		}
	})
}

func TestTrustingTheLogChargesWhatTheBackupLacks(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, ownLimit, func(m *removal, n1 *lifeShop) {
		m.on(n1, true, "", "data backup ./early")
		m.train(2, "", shops(n1), n1)
		n2 := m.machine("n2")
		m.on(n2, true, "is treated as exhausted", "data restore --trust-log ./early")
		m.on(n2, true, "choir cluster revoke n1", "node status")
		m.choir("cluster revoke n1 --yes")
		time.Sleep(time.Minute)
		m.wantSpent(n2, 2, 0)
		m.train(2.5, "", shops(n2))
		m.train(1.5, "", shops(n2), n2)

		spent := m.status(n2).Spent.Epsilon // the second machine is lost, too
		m.choir("cluster revoke n2 --yes")
		n3 := m.machine("n3")
		m.on(n3, true, "", "data restore --trust-log ./early")
		if got := m.status(n3).Spent; got.Epsilon < spent-.01 || len(got.Standing.Holds) > 0 {
			m.failf(ruleWorks, "n3 has %+v, and n2 had spent %v", got, spent)
		}
	})
}

func TestRestoreOnTheSameNodeGivesNothingBack(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, ownLimit, func(m *removal, n1 *lifeShop) {
		m.train(1, "", shops(n1), n1)
		m.on(n1, true, "", "data backup ./early")
		m.train(2, "", shops(n1), n1)
		spent := m.status(n1).Spent.Epsilon
		m.on(n1, true, "", "data drop visits --yes")
		m.on(n1, true, "the rows have already spent", "data restore ./early")
		m.wantSpent(n1, spent, 0)

		m.on(n1, true, "", "data drop visits --yes")
		for _, name := range []string{"ledger", "spare/ledger", "sent.log"} { // no trace is left
			m.must(os.Remove(m.path("n1/" + name)))
		}
		m.on(n1, true, "ledger is older than its backup", "data restore ./early")
		m.wantSpent(n1, 1, 1)
		m.on(n1, true, "", "node succeed --trust-log")
		m.wantSpent(n1, spent, 0)
	})
}

func TestRowsAfterARestoreHaveTheirOwnBudget(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, ownLimit, func(m *removal, n1 *lifeShop) {
		m.on(n1, true, "", "data backup ./early")
		n1.stop()
		n2 := m.machine("n2")
		m.on(n2, true, "rows up to 2040-01-01 is treated as exhausted", "data restore ./early")
		m.fill(n2) // rows that are not in the backup
		n2.stop()
		m.stopCoordinator()
		time.Sleep(48 * time.Hour)
		m.startCoordinator(nil)
		m.switchOn(n2)
		m.fill(n2)
		m.train(1, "", shops(n2))
		m.train(1, "window: 3d", shops(n2))
		m.train(1, "window: 2d", shops(n2), n2)
	})
}

func TestRowsThatWereNeverProtectedRestoreWithoutABudget(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, "", func(m *removal, n1 *lifeShop) {
		m.on(n1, true, "", "data backup ./early")
		n1.stop()
		n2, n3 := m.machine("n2"), m.machine("n3")
		n2.stop()
		_, messages, _ := m.command("data restore ./early --passphrase-file ./pass --config ./n2.yaml")
		if strings.Contains(messages, "budget") {
			m.failf(ruleWorks, "the restore says %q", messages)
		}
		m.switchOn(n2)
		time.Sleep(5 * time.Second)
		m.wantSpent(n2, 0, 0)
		m.train(3, "", shops(n2), n2)
		m.on(n3, true, "", "data restore ./early") // by now, budget has been spent on these rows
		m.on(n3, true, "node n2 has spent privacy budget", "node status")
		m.train(1, "", shops(n2, n3), n2)
	})
}

func TestBackupWithoutALedgerCountsAsSpent(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, ownLimit, func(m *removal, n1 *lifeShop) {
		m.train(2, "", shops(n1), n1)
		var old bytes.Buffer
		n1.stop()
		key, err := seal.OpenKeys(m.path("n1/keys"), rand.Reader)
		m.must(err)
		tables, err := store.OpenTables(m.path("n1"), key)
		m.must(err)
		lock := seal.Lock{Passphrase: "many voices, one song", Work: 1}
		m.must(errors.Join(tables.Backup(m.t.Context(), "", &old, lock), tables.Close()))
		m.write("old", "%s", &old)
		n2 := m.machine("n2")
		m.on(n2, true, "--trust-log --from NAME", "data restore ./old")
		m.wantRestoreAlert(n2, "an unknown node", "erasure orders cannot be checked yet")
		m.train(1, "", shops(n2))
		m.on(n2, false, "name that node with --from", "node succeed --trust-log")
		m.choir("cluster revoke n1 --yes")
		m.on(n2, true, "", "node succeed --trust-log --from n1")
		m.on(n2, true, "is settled", "node erasures --confirm-restore")
		if got := m.status(n2).Spent; got.Epsilon < 1.99 || len(got.Standing.Holds) > 0 {
			m.failf(ruleWorks, "n2 has %+v, want n1's 2", got)
		}
	})
}
