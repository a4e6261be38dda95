package main

import (
	"fmt"
	"slices"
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
	return true
}
