package training

import (
	"bytes"
	"testing"

	"choir.example/node/internal/fedtest"
)

func TestErasureEmptiesTaskState(t *testing.T) {
	checkEmptiesTaskState(t, (*StrategyState).DropAll)
	checkEmptiesTaskState(t, (*StrategyState).DropTaskState)
}

func checkEmptiesTaskState(t *testing.T, drop func(*StrategyState) (func(), error)) {
	c, err := OpenStrategyState(t.TempDir(), fedtest.Box(t, t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	save := func(round uint64, tensors, state string) {
		t.Helper()
		if err := c.savePersonal("job", round, []byte(tensors+state), len(state), nil); err != nil {
			t.Fatal(err)
		}
	}
	check := func(round uint64, want string) {
		t.Helper()
		if got, err := c.loadPersonal("job", round, nil); err != nil || string(got) != want {
			t.Errorf("round %d starts from %q, %v; want %q", round, got, err, want)
		}
	}
	save(1, "A", "a")
	save(2, "B", "b")
	check(2, "Aa")
	check(3, "Bb")

	resume, err := drop(c)
	if err != nil {
		t.Fatal(err)
	}
	resume()
	check(2, "A")
	check(3, "B")
	save(3, "C", "from rows that were read before the erasure")
	check(4, "C")

	c.BeginTask()
	save(4, "D", "d")
	check(5, "Dd")
}

func TestNoCopyOfAPartThatBecameEmptyRemains(t *testing.T) {
	c := fedtest.Must(OpenStrategyState(t.TempDir(), fedtest.Box(t, t.TempDir())))
	const state = "rows"
	for round, erasable := range []int{0, len(state), len(state)} {
		if err := c.savePersonal("job", uint64(round+1), []byte(state), erasable, nil); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{personalPart.file("job"), personalPart.previousFile("job")} {
		if bytes.Contains(fedtest.Must(c.read(name)), []byte(state)) {
			t.Errorf("%s still holds the state", name)
		}
	}
}
