package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/testutil/testseed"
	"choir.example/node"
)

// succeedOldTill makes a shop the successor of an old machine, then drops the table that it
// inherited.
func (l *life) succeedOldTill() bool {
	s, old := pick(l, l.running()...), fmt.Sprint("old", l.taken[len(l.taken)-1].number)
	if s == nil {
		return false
	}
	file, err := localnode.ReadConfig(l.write("old.yaml", "name: %[1]s\ndir: %[1]s\npolicy: {epsilon: 3}\n", old))
	l.must(err)
	l.enrol(file.Config(), node.Deps{Log: l.log(old), Dial: l.network.Dialer(old),
		Now: time.Now, Rand: testseed.Reader(l.t, "keys")})
	l.write("till.yaml", "{name: till, unit: sale, label: y, columns: [{name: x, kind: numeric, max: 1},\n"+
		"  {name: y, kind: boolean, required: true}]}\n")
	l.choir("data import --config ./old.yaml --schema ./till.yaml %s", l.write("till.csv", "x,y\n1,true\n"))
	l.choir("data backup ./till --config ./old.yaml --passphrase-file ./pass --force --yes --successor %s",
		s.name)
	s.stop()
	l.choir("data restore ./till --config ./%s.yaml --passphrase-file ./pass", s.name)
	l.choir("data drop till --config ./%s.yaml --yes", s.name)
	l.switchOn(s)
	time.Sleep(10 * time.Second)
	status, err := s.node.Status()
	l.must(err)
	if got := status.Spent.Standing; len(got.Holds) > 0 || !slices.Contains(got.Succeeded, old) {
		l.failf(ruleWorks, "%s has not succeeded %s: %+v", s.name, old, got)
	}
	l.finishesMove(old, s.name,
		func() { l.choir("node leave --config ./old.yaml --receipt ./old.receipt --yes") })
	return true
}

// finishesMove checks that officers see a move as unfinished until `finish` has run.
func (l *life) finishesMove(from, to string, finish func()) {
	_, before, _ := l.command("privacy erasures")
	finish()
	_, after, _ := l.command("privacy erasures")
	if move := from + " to " + to; !strings.Contains(before, move) || strings.Contains(after, move) {
		l.failf(rulePrinted, "before the move from %s finished:\n%safter:\n%s", move, before, after)
	}
}

// restoreRows backs up a shop's table, erases a customer, and replaces the table with the backup.
func (l *life) restoreRows() bool {
	s := pick(l, l.shops...)
	if s.node != nil {
		l.switchOff(s)
	}
	flags := fmt.Sprintf("./rows.backup --config ./%s.yaml --passphrase-file ./pass", s.name)
	l.choir("data backup %s --table %s --force", flags, l.table())
	l.eraseAt(s)
	l.choir("data drop %s --config ./%s.yaml --yes", l.table(), s.name)
	l.choir("data restore %s", flags)
	l.switchOn(s)
	return true
}

// moveNode moves a shop to a new machine, where it has a new name but the same place in fixed sets.
func (l *life) moveNode() bool {
	return l.replaceMachine(func(m *removal, s *lifeShop, to string) {
		export, restore := m.moveSteps(to)
		l.must(m.runKilled(s.name, 0, export))
		l.must(m.runKilled(to, 0, restore))
		l.finishesMove(s.name, to, func() { m.finishMove(s.name) })
		if move, _ := node.ReadMove(l.path(to)); !move.KeptPlace {
			l.failf(ruleWorks, "%s does not have the place of %s", to, s.name)
		}
		if plan := l.choir("status -o json"); strings.Contains(plan, s.name+": left") {
			l.failf(rulePrinted, "the move counts as a departure: %s", plan)
		}
		s.name, s.moved = to, time.Now()
	})
}

// loseMachine restores a shop on a new machine, from a backup that lacks its last erasure.
func (l *life) loseMachine() bool {
	replaced := l.replaceMachine(func(m *removal, s *lifeShop, to string) {
		const flags = "./rows.backup --config ./%s.yaml --passphrase-file ./pass"
		l.choir("data backup --force "+flags, s.name)
		erased, lost := l.eraseAt(s), s.name
		l.choir("cluster revoke %s --yes", lost)
		m.machine(to).stop()
		s.lost = append(s.lost, lost)
		s.name, s.moved = to, time.Time{}
		l.choir("data restore --trust-log "+flags, to)
		alerts := func() string { return l.choir("node status --config ./%s.yaml", to) }
		m.wantText(alerts(), "you erased on "+lost)
		if erased {
			l.owned(s, "erase --yes", s.erased.customer)
		}
		l.choir("node erasures --confirm-restore --config ./%s.yaml", to)
		if text := alerts(); strings.Contains(text, "you erased on") {
			l.failf(rulePrinted, "after the confirmation:\n%s", text)
		}
	})
	if replaced {
		l.regroup()
	}
	return replaced
}

// regroup follows the advice for a change of membership. It may skip jobs, such as for an offline
// shop.
func (l *life) regroup() {
	time.Sleep(5 * time.Second)
	var done struct{ Jobs []string }
	out, _ := l.try("job regroup --all --yes -o json")
	l.must(json.Unmarshal([]byte(out), &done))
	for _, job := range done.Jobs {
		l.counts["jobs regrouped"]++
		if l.decisions[job] == "approve" {
			delete(l.decisions, job)
		}
	}
}

// replaceMachine stops a shop, lets `transfer` bring it to the node `to`, and starts that node.
func (l *life) replaceMachine(transfer func(m *removal, s *lifeShop, to string)) bool {
	s := pick(l, l.running()...)
	if s == nil {
		return false
	}
	config, err := os.ReadFile(l.path(s.name + ".yaml"))
	l.must(err)
	_, settings, _ := strings.Cut(string(config), "dir: "+s.name+"\n")
	m, to := &removal{life: l, policy: settings}, s.name+"-"+l.jobName()
	l.tell("   %s to %s", s.name, to)
	l.switchOff(s)
	transfer(m, s, to)
	s.fingerprint = l.choir("node fingerprint --config ./%s.yaml", to)
	l.switchOn(s)
	for i := range l.releases {
		l.releases[i].moved = true
	}
	if l.backup != nil { // an older backup does not know the new node
		l.backUp()
	}
	return true
}
