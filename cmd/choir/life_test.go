package main

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
)

// This is a model-based test of a federation's life cycle. A seed selects a kind of label and a
// sequence of user actions. Real commands, coordinators and nodes perform the actions in virtual
// time.
//
//	life_steps_test.go    user actions; a new feature adds a row to lifeOperations
//	life_requests_test.go actions that filter recommendations or send feedback in parts
//	life_tables_test.go   actions that import rows again, erase customers and let rows expire
//	life_masks_test.go    actions that use or require secure aggregation
//	life_churn_test.go    the action in which shops come and go, and fail in mid-round
//	life_query_test.go    the action that runs a query on the fleet
//	life_recall_test.go   recalls, as actions and as separate tests
//	life_change_test.go   a test in which a recurring job trains on recent rows only
//	life_checks_test.go   the reference model, and the invariants checked after each step
//	life_rows_test.go     raw rows of each kind of label, and their metrics
//	life_site_test.go     the daemons and commands
//
// Two kinds of label come from exports of orders. These files have their actions and invariants:
//
//	life_orders_test.go    groups, inherited columns and the stored rows
//	life_delay_test.go     the label delay
//	life_history_test.go   history features, and the limits of private jobs
//	life_baskets_test.go   the basket recommender
//	life_proposals_test.go value proposals and job updates

// A life with orders has more steps, because planOrders fixes about half of them.
const lifeSteps, orderSteps = 24, 30

// lifeEvidence lists the counts that show that one life of each kind has tested every feature of
// order exports.
var lifeEvidence = []string{"labels matured", "splits compared", "straddling rows skipped",
	"histories compared", "purchases compared", "local items offered", "basket models compared",
	"rare pairs dropped", "values added", "train privately on orders", "move a node", "update a job",
	"restore rows", "masked updates after a move", "lose a machine", "jobs regrouped",
	"runs decided under churn"}

// lifeOnly lists the steps to replay with full logs, such as "0,4,7". Empty means all steps.
func lifeOnly() string { return tier.Setting("STEPS") }

// lifeStep is an operation with its own random seed, so that it behaves the same when other steps
// are omitted.
type lifeStep struct {
	lifeOperation
	number int
}

func TestLife(t *testing.T) {
	tier.Long.Require(t)
	lives := tier.Soak.Size(1, 7*len(labelKinds))
	var mu sync.Mutex // guards counts
	counts := map[string]int{}
	t.Cleanup(func() {
		t.Log(counts)
		for _, name := range lifeEvidence {
			if counts[name] == 0 && counts["lives"] == lives && lives >= len(labelKinds) &&
				lifeOnly() == "" && !t.Failed() {
				t.Errorf("no %s", name)
			}
		}
		if lives < 60 || t.Failed() {
			return
		}
		for _, op := range allOperations() {
			if counts[op.name] == 0 {
				t.Errorf("%s never succeeded", op.name)
			}
		}
	})
	for i := range lives {
		seed := testseed.Of(t) + uint64(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			mu.Lock()
			enough := counts["failed seeds"] > 0 // shrinking is slow, and further failures add little
			mu.Unlock()
			if enough {
				tier.Unsupported(t, "another seed has failed")
			}
			l := runLife(t, seed, drawLife(seed))
			mu.Lock()
			counts["lives"]++
			for name, n := range l.counts {
				counts[name] += n
			}
			mu.Unlock()
			if l.fault != nil {
				t.Error(shrinkLife(t, l))
			}
		})
	}
}

// drawLife generates the steps for a seed. Each seed favours different operations, so that rare
// combinations occur.
func drawLife(seed uint64) (steps []lifeStep) {
	rng := rand.New(rand.NewPCG(seed, math.MaxUint64))
	var urn []lifeOperation
	kind := labelKinds[seed%uint64(len(labelKinds))]
	for _, op := range slices.Concat(lifeOperations, kind.operations()) {
		urn = append(urn, slices.Repeat([]lifeOperation{op}, op.weight*(1+2*rng.IntN(2)))...)
	}
	// Some changes affect only later steps, so many runs make them early.
	early := map[int]string{0: "train"} // most steps need a release
	if rng.IntN(2) == 0 {
		early[1+rng.IntN(3)] = "grow the schema"
	}
	if rng.IntN(3) == 0 {
		early[4+rng.IntN(3)] = "require an officer"
	}
	if seed%5 == 1 {
		early[12], early[13] = "train a canary", "promote"
	}
	if seed%3 != 0 {
		early[0] = "recur with masks while shops come and go"
	}
	if seed%3 == 0 {
		for i, name := range []string{"recur with masks", "move a node", "wait", "lose a machine",
			"wait"} {
			early[7+i] = name
		}
	}
	length := lifeSteps
	if kind.hasOrders() {
		length, early = orderSteps, planOrders(rng, kind)
	}
	for i := range length {
		op := urn[rng.IntN(len(urn))]
		if name, ok := early[i]; ok {
			op = operationNamed(name)
		}
		if lifeOnly() == "" || slices.Contains(strings.Split(lifeOnly(), ","), fmt.Sprint(i)) {
			steps = append(steps, lifeStep{op, i})
		}
	}
	return steps
}

// planOrders returns the fixed steps of a life with orders, by number. Its opening uses each
// feature before masks or an officer can prevent that. The actions that most affect stored rows
// follow in random places.
func planOrders(rng *rand.Rand, kind labelKind) map[int]string {
	opening := []string{"add lines to orders", "recur", "sell new values", "cancel purchases", "wait"}
	later := []string{"sell new values", "export again", "erase a customer", "let rows expire",
		"give feedback", "restore rows", "move a node", "update a job", "train with masks", "recall",
		"correct lines"}
	if kind.delayed {
		opening[3] = "import an old export"
		later = append(later, "declare outcomes complete", "train privately on orders")
	}
	plan := maps.Collect(slices.All(opening))
	for i, step := range rng.Perm(orderSteps - len(opening))[:len(later)] {
		plan[len(opening)+step] = later[i]
	}
	return plan
}

// lifeFault describes a violated invariant. It is raised as a panic to end the run.
type lifeFault struct{ rule, text string }

func (l *life) failf(rule, format string, args ...any) {
	panic(&lifeFault{rule, fmt.Sprintf(format, args...)})
}

// faultOf returns the invariant that f violates, or nil.
func faultOf(f func()) (fault *lifeFault) {
	defer func() {
		if r := recover(); r != nil {
			if fault, _ = r.(*lifeFault); fault == nil {
				panic(r)
			}
		}
	}()
	f()
	return nil
}

// runLife performs steps until one violates an invariant.
func runLife(t *testing.T, seed uint64, steps []lifeStep) (l *life) {
	synctest.Test(t, func(t *testing.T) {
		l = newLife(t, seed)
		defer l.end()
		l.fault = faultOf(func() {
			l.found()
			for _, s := range steps {
				l.taken, l.rng = append(l.taken, s), rand.New(rand.NewPCG(seed, uint64(s.number)+1))
				l.tell("%d. %s", s.number, s.name)
				if s.do(l) {
					l.counts[s.name]++
				}
				l.settle()
				l.checkLog()
			}
		})
	})
	if l.fault != nil {
		l.counts["failed seeds"]++
	}
	return l
}

// shrinkLife minimises a failing run. It removes steps, first in groups and then one by one, as
// long as the same invariant is violated.
func shrinkLife(t *testing.T, l *life) *life {
	for size := len(l.taken) / 2; size > 0 && lifeOnly() == ""; size /= 2 {
		for i := 0; i+size < len(l.taken); {
			less := runLife(t, l.seed, slices.Delete(slices.Clone(l.taken), i, i+size))
			if less.fault != nil && less.fault.rule == l.fault.rule {
				l = less
			} else {
				i += size
			}
		}
	}
	return l
}

func (l *life) String() string {
	var numbers []string
	for _, s := range l.taken {
		numbers = append(numbers, fmt.Sprint(s.number))
	}
	return fmt.Sprintf("%s: %s\nlabel: %s\n%s\nreplay: CHOIR_TIER=ci CHOIR_TEST_SIZE=1 "+
		"CHOIR_TEST_SEED=%d CHOIR_TEST_STEPS=%s go test ./cmd/choir -run 'TestLife$'",
		l.fault.rule, l.fault.text, l.kind.name, strings.Join(l.story, "\n"), l.seed,
		strings.Join(numbers, ","))
}
