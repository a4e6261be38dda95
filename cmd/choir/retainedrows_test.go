package main

import (
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// comeBack makes a node leave while keeping its rows, then enrols a node with a new name in the
// same directory.
func (m *removal) comeBack(old *lifeShop, name string) *lifeShop {
	old.stop()
	m.choir("node leave --config ./%s.yaml --receipt ./receipt --keep-rows --yes", old.name)
	s := &lifeShop{name: name}
	m.write(name+".yaml", "name: %s\ndir: n1\n%s\n", name, m.policy)
	m.switchOn(s)
	time.Sleep(5 * time.Second)
	return s
}

func TestKeptRowsKeepWhatTheyHaveSpent(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for _, limit := range []string{ownLimit, ""} { // the node owner's limit, or the officer's cap
		moveShop(t, limit, func(m *removal, n1 *lifeShop) {
			if limit == "" {
				m.capAt(3)
			}
			m.train(2, "", shops(n1), n1)
			n3 := m.comeBack(m.comeBack(n1, "n2"), "n3")
			m.wantSpent(n3, 2, 0)
			m.wantText(m.choir("audit report -o json"), "node n3 took over from n2")
			m.train(2.5, "", shops(n3))
			m.train(1.5, "", shops(n3), n3)
		})
	}
}

func TestTheOfficerRepeatsAnErasureForASuccessor(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	moveShop(t, "erasures: {delay: 5m}", func(m *removal, n1 *lifeShop) {
		m.capAt(3)
		m.on(n1, true, "", "data drop visits --yes") // the table has no owner column
		m.addLetters(n1, true, "anna", "bo")
		m.on(n1, true, "", "data backup ./early")
		first := m.order("anna", "--nodes n1")
		time.Sleep(20 * time.Minute)
		m.wantOutstanding(first, "")

		n2 := m.machine("n2")
		m.on(n2, true, "", "data restore ./early")
		m.wantLetters(n2, "anna", 2, 1)
		m.wantOutstanding(first, "n2:inherited")
		_, notes, _ := m.command("privacy erasures --context ./olga")
		m.wantText(notes, "choir privacy erase --again ORDER --owner-file FILE --context ")
		again := m.order("anna", "--again 1")
		m.wantOutstanding(again, "n2:")
		m.wantOutstanding(first, "n2:inherited")
		time.Sleep(20 * time.Minute)
		m.wantLetters(n2, "anna", 1, 0)
		m.wantText(m.choir("privacy erasures"), "no open erasure orders")
		m.wantText(m.choir("audit report -o json"), `"nodes":["n1","n2"],"outstanding":[]`)
		for flags, want := range map[string]string{"--again 1": "is not outstanding on any current node",
			"--again 9": "there is no erasure order 9",
			"--again 2 --nodes " + m.machine("n3").name: `order 1 does not include node "n3"`} {
			_, messages, _ := m.command("privacy erase --owner anna --context ./olga " + flags)
			m.wantText(messages, want)
		}

		m.comeBack(n1, "n4") // the kept rows may also have missed an erasure order
		m.wantOutstanding(first, "n4:inherited")
	})
}
