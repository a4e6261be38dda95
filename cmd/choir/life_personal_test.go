package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/node/store"
)

// personalStory runs a test in which the first shop's labels follow the opposite rule to those of
// the other shops. A job with the given keys, and defaults otherwise, has already been released.
func personalStory(t *testing.T, keys string, story func(l *life, odd *lifeShop)) {
	t.Parallel()
	recallStory(t, func(l *life) {
		odd := l.shops[0]
		for _, i := range odd.node.Store().List() {
			_, err := odd.node.Store().Delete(i.ID)
			l.must(err)
		}
		odd.train, odd.validation, odd.imports = nil, nil, nil
		l.importRows(odd, store.Train, 160, true)
		l.importRows(odd, store.Validation, 120, true)
		l.releaseDefault("j", keys)
		story(l, odd)
	})
}

// releaseDefault runs a job with default settings until it publishes a release.
func (l *life) releaseDefault(name, keys string) {
	l.writeJobFile("name: %s\nmodel: m\nschema: schema-0.yaml\nrounds: 6\nstudent_rows: 64\n"+
		"student_epochs: 1\n%s\n", name, keys)
	l.choir("job submit ./job.yaml")
	l.jobs[name] = lifeJob{}
	l.settle()
}

// wantAnswer checks which model serves a request that does not choose one. It returns that model's
// AUC on new rows that follow the first shop's rule.
func (l *life) wantAnswer(s *lifeShop, want string) float64 {
	rows, _ := l.drawRows(200, 0, true)
	reply, answers := l.askFor("personal", s, rows, false)
	if reply.Parameters.Answer != want {
		l.failf(ruleServes, "the answer of %s is %q, want %s; %s", s.name, reply.Parameters.Answer,
			want, l.personalStatus(s))
	}
	return pairsInOrder(rows, answers)
}

func (l *life) personalStatus(s *lifeShop) string {
	status, err := s.node.Status()
	l.must(err)
	return fmt.Sprint(status.Personal)
}

func (l *life) personalFiles(s *lifeShop) []string {
	names, err := filepath.Glob(l.path(s.name + "/personal-*"))
	l.must(err)
	return names
}

// reconfigure restarts a shop with extra configuration keys, which replace those of the previous
// call.
func (l *life) reconfigure(s *lifeShop, keys string) {
	config, err := os.ReadFile(l.path(s.name + ".yaml"))
	l.must(err)
	config, _, _ = bytes.Cut(config, []byte("# further\n"))
	if s.node != nil {
		l.switchOff(s)
	}
	l.write(s.name+".yaml", "%s# further\n%s\n", config, keys)
	l.switchOn(s)
	time.Sleep(10 * time.Second)
}

// resting returns training hours that exclude the present time, so that a node does not train for a
// while.
func resting() string {
	hour := time.Now().UTC().Hour()
	return fmt.Sprintf("hours: %d-%d UTC", (hour+6)%24, (hour+7)%24)
}

func TestAShopThatDiffersServesItsOwnRule(t *testing.T) {
	tier.Long.Require(t)
	for name, keys := range map[string]string{"network": "",
		"masked trees": "architecture: {name: trees}\nprivacy: {updates: masked}"} {
		t.Run(name, func(t *testing.T) {
			personalStory(t, keys, func(l *life, odd *lifeShop) {
				rows, _ := l.drawRows(200, 0, true)
				reply, shared := l.ask(odd, rows, false)
				auc := l.wantAnswer(odd, "personal")
				if before := pairsInOrder(rows, shared); reply.Parameters.Answer != "shared" ||
					before > .4 || auc < .7 {
					l.failf(ruleServes, "AUC %.2f, and %.2f in the %s answers", auc, before,
						reply.Parameters.Answer)
				}
				l.expect(l.personalStatus(odd), "serving a personal model, trained on 160 rows")
				l.importRows(odd, store.Train, 40, true)
				time.Sleep(2 * time.Minute)
				l.expect(l.personalStatus(odd), "trained on 200 rows")
			})
		})
	}
}

func TestOwnersDecideOnPersonalModels(t *testing.T) {
	tier.Long.Require(t)
	personalStory(t, "personalise: false", func(l *life, odd *lifeShop) {
		l.wantAnswer(odd, "shared")
		l.reconfigure(odd, "personalise: true")
		l.wantAnswer(odd, "personal")

		l.reconfigure(odd, "personalise: false")
		l.releaseDefault("on", "personalise: true")
		l.wantAnswer(odd, "shared")
		l.wantAnswer(l.shops[1], "personal")
		if left := l.personalFiles(odd); left != nil {
			l.failf(rulePrinted, "%v is left", left)
		}

		const private = `privacy: {protect: example, epsilon: 8, user: ""}`
		l.writeJobFile("name: p\nschema: schema-0.yaml\npersonalise: true\n%s\n", private)
		l.refuses("job submit ./job.yaml", "personalise: true in node.yaml")
		l.reconfigure(odd, "serve_worse: true")
		l.writeJobFile("name: p\nmodel: m\nschema: schema-0.yaml\nrounds: 4\n%s\n", private)
		l.choir("job submit ./job.yaml")
		l.until("it serves the private release", func() bool { return l.serving(odd).Version == 3 })
		l.wantAnswer(odd, "shared")
		l.reconfigure(odd, "personalise: true")
		l.wantAnswer(odd, "personal")
	})
}

// The shop is outside its training hours, so that retraining cannot hide what happened to the
// personal model.
func TestAPersonalModelGoesWithItsRows(t *testing.T) {
	tier.Long.Require(t)
	for name, loses := range map[string]func(*life, *lifeShop){
		"a customer":      func(l *life, s *lifeShop) { l.owned(s, "erase", s.train[0].customer) },
		"somebody absent": func(l *life, s *lifeShop) { l.owned(s, "erase", 1<<40) },
		"an officer's order for somebody absent": func(l *life, s *lifeShop) {
			l.order("nobody", "--nodes n1")
			l.until("the order waits", func() bool { return len(l.pending(s)) > 0 })
		},
		"a customer of a stopped node": func(l *life, s *lifeShop) {
			l.switchOff(s)
			l.owned(s, "erase --yes", 1<<40)
			l.switchOn(s)
		},
		"an import of a stopped node": func(l *life, s *lifeShop) {
			id := s.node.Store().List()[1].ID
			l.switchOff(s)
			l.choir("data delete --config ./n1.yaml --yes %s", id)
			l.switchOn(s)
		},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "a customer" {
				tier.Costly.Require(t)
			}
			personalStory(t, "", func(l *life, odd *lifeShop) {
				l.reconfigure(odd, resting())
				l.wantAnswer(odd, "personal") // the personal model was saved
				loses(l, odd)
				time.Sleep(time.Second)
				l.wantAnswer(odd, "shared")
				l.expect(l.personalStatus(odd), "not trained yet, and training is paused")
				if left := l.personalFiles(odd); left != nil {
					l.failf(rulePrinted, "%v is left", left)
				}
				l.reconfigure(odd, "")
				l.wantAnswer(odd, "personal")
			})
		})
	}
}

func TestAPersonalModelGoesWithItsTableOrRelease(t *testing.T) {
	tier.Long.Require(t)
	personalStory(t, "", func(l *life, odd *lifeShop) {
		other := l.shops[1]
		l.wantAnswer(other, "personal")
		_, err := other.node.Tables().Drop(l.table())
		l.must(err)
		time.Sleep(10 * time.Second)
		l.wantAnswer(other, "shared")
		l.expect(l.personalStatus(other), "the node has no table for the model")

		if l.personalFiles(odd) == nil {
			l.failf(rulePrinted, "nothing is saved")
		}
		l.reconfigure(odd, resting())
		l.choir("model recall m --version 1 --reason why --yes")
		time.Sleep(time.Minute)
		if left := slices.Concat(l.personalFiles(odd), l.personalFiles(other)); left != nil {
			l.failf(ruleRecalled, "%v is left", left)
		}
	})
}

func TestAnUpdateSwitchesPersonalModelsForLaterReleases(t *testing.T) {
	tier.Costly.Require(t)
	personalStory(t, "every: 1h\npersonalise: false", func(l *life, _ *lifeShop) {
		shop := l.shops[1]
		text, err := os.ReadFile(l.path("job.yaml"))
		l.must(err)
		l.writeJobFile("%s", bytes.Replace(text, []byte("false"), []byte("true"), 1))
		l.expect(l.choir("job update j ./job.yaml"), "personalise")
		l.wantAnswer(shop, "shared")
		l.importRows(shop, store.Train, 400, false)
		l.importRows(shop, store.Validation, 800, false) // rows on which the next model is better
		time.Sleep(time.Hour + 5*time.Minute)
		l.wantAnswer(shop, "personal")
	})
}

// Older versions stored only a release's file, without any other information about it.
func TestAReleaseThatCameBeforeAnUpgradeIsAdapted(t *testing.T) {
	tier.Long.Require(t)
	personalStory(t, "", func(l *life, odd *lifeShop) {
		l.switchOff(odd)
		for _, name := range append(l.personalFiles(odd), l.path("n1/worth")) {
			l.must(os.Remove(name))
		}
		l.reconfigure(odd, "")
		l.wantAnswer(odd, "personal")
	})
}
