package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/node/store"
)

// liveStory runs a test in which the first shop has enough rows for reliable column statistics. A
// job with the given keys has already been released.
func liveStory(t *testing.T, keys string, story func(l *life, s *lifeShop)) {
	t.Parallel()
	recallStory(t, func(l *life) {
		l.importRows(l.shops[0], store.Train, 400, false)
		l.releaseDefault("j", "personalise: false\n"+keys)
		story(l, l.shops[0])
	})
}

// live returns a shop's live metrics, and the shop's report about them.
func (l *life) live(s *lifeShop) (q node.LiveQuality, told string) {
	time.Sleep(90 * time.Second)
	status, err := s.node.Status()
	l.must(err)
	if len(status.Live) > 0 {
		q = status.Live[0]
	}
	return q, strings.Join(status.Told, "\n")
}

func (l *life) expectNo(got, unwanted string) {
	if strings.Contains(got, unwanted) {
		l.failf(rulePrinted, "got %q, want no %q", got, unwanted)
	}
}

func TestANodeMeasuresWhatItServes(t *testing.T) {
	tier.Long.Require(t)
	liveStory(t, "", func(l *life, s *lifeShop) {
		l.importRows(s, store.Train, 48, false)
		q, told := l.live(s)
		if len(q.Days) != 1 || q.Days[0].Rows != 48 || q.Days[0].Shared == nil {
			l.failf(rulePrinted, "after an import: %+v", q)
		}
		l.expectNo(told, "model m")

		l.importRows(s, store.Train, 108, false)
		q, told = l.live(s)
		l.expect(told, fmt.Sprintf("model m, live auc of the federated model: %.2f0 on 150 rows (",
			math.Round(*q.Days[0].Shared*100)/100))
		l.expect(strings.Join(q.Lines(false), "\n"),
			"156 new rows up to 2040-01-01: no column has drifted")
		l.importRows(s, store.Train, 60, true)
		if _, again := l.live(s); !strings.HasSuffix(again, told[strings.Index(told, "model m"):]) {
			l.failf(rulePrinted, "a second metric on one day: %s", again)
		}

		l.reconfigure(s, "") // the restart discards the requests so far
		rows, _ := l.drawRows(200, 0, false)
		for i, r := range rows {
			r.x *= 100
			if i%100 < 10 {
				r.way = "a name"
			}
		}
		l.ask(s, rows, false)
		_, told = l.live(s)
		l.expectNo(told, "drifted") // a single request may have come from one customer
		for few := range slices.Chunk(rows, 2) {
			l.ask(s, few, false)
		}
		q, told = l.live(s)
		l.expect(told, "column x of requests has drifted by 100 % (higher)")
		l.expectNo(told, "column way")
		l.expectNo(told, "of new rows")
		lines := strings.Join(q.Lines(false), "\n")
		l.expect(lines, "% out of range")
		l.expect(lines, " 10 % unknown")
		l.expectNo(fmt.Sprint(q, told), "a name")

		l.reconfigure(s, "")
		_, restarted := l.live(s)
		l.expect(restarted, told[strings.Index(told, "model m"):])
		rows, _ = l.drawRows(60, 0, false)
		for one := range slices.Chunk(rows, 1) {
			l.ask(s, one, false)
		}
		_, told = l.live(s)
		l.expectNo(told, "drifted")
	})
}

// In every case the node owner still sees the metrics.
func TestProtectionStopsLiveMetrics(t *testing.T) {
	tier.Long.Require(t)
	for name, c := range map[string]struct {
		protect func(l *life, s *lifeShop)
		told    string
	}{
		"the owner": {func(l *life, s *lifeShop) { l.reconfigure(s, "report: false") }, "report: false"},
		"a masked round": {func(l *life, _ *lifeShop) {
			l.write("job.yaml", "name: k\nmodel: other\nschema: schema-0.yaml\nrounds: 1\n"+
				"architecture: {name: linear}\nprivacy: {updates: masked}\n")
			l.choir("job submit ./job.yaml")
			l.jobs["k"] = lifeJob{}
			time.Sleep(time.Minute)
		}, "sent without secure aggregation or noise for j (last on"},
		"a cap": {func(l *life, _ *lifeShop) { l.choir("cluster policy --epsilon 9 --context ./olga") },
			"policy allows no metrics"},
		"required masks": {func(l *life, _ *lifeShop) {
			l.choir("cluster policy --masks required --context ./olga")
		}, "policy allows no metrics"},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "the owner" {
				tier.Costly.Require(t)
			}
			liveStory(t, "", func(l *life, s *lifeShop) {
				l.importRows(s, store.Train, 100, false)
				_, told := l.live(s)
				l.expect(told, "model m, live auc of the federated model")
				c.protect(l, s)
				q, told := l.live(s)
				l.expect(told, c.told)
				l.expectNo(told, "model m")
				l.expectNo(told, "last import")
				if len(q.Days) != 1 {
					l.failf(rulePrinted, "the owner sees %+v", q)
				}
			})
		})
	}
}

// The shops have not been in any masked round, so only the officer's policy stops them from sending
// canary counts.
func TestRequiredMasksStopCanaryCounts(t *testing.T) {
	tier.Long.Require(t)
	liveStory(t, "", func(l *life, s *lifeShop) {
		requests := func() int64 {
			time.Sleep(time.Minute)
			rows, _ := l.drawRows(5, 0, false)
			l.ask(s, rows, false)
			status, err := s.node.Status()
			l.must(err)
			return status.Serving[0].Requests
		}
		l.trainJob("canary", 2, "canary: 50%")
		if requests() == 0 {
			l.failf(rulePrinted, "the shop counts no requests")
		}
		l.choir("cluster policy --masks required --context ./olga")
		if n := requests(); n != 0 {
			l.failf(rulePrinted, "the shop reports %d requests under required masks", n)
		}
		l.refuses("model promote m", "nodes send no canary counts: an officer requires secure "+
			"aggregation")
		l.choir("model promote m --force")
	})
}

// The shop is off during the masked job, so its own history gives it no reason to withhold metrics.
func TestMetricsOfAMaskedReleaseNeverLeave(t *testing.T) {
	tier.Long.Require(t)
	liveStory(t, "", func(l *life, s *lifeShop) {
		l.switchOff(s)
		l.releaseDefault("masked", "personalise: false\nprivacy: {updates: masked}")
		l.releaseIfHeld("masked")
		masked := l.last(lifeRelease.isPublished).Version
		time.Sleep(20 * time.Minute)
		l.reconfigure(s, "serve_worse: true")
		time.Sleep(2 * time.Minute)
		l.importRows(s, store.Train, 100, false)
		q, told := l.live(s)
		if len(q.Days) != 1 || q.Days[0].Release != masked {
			l.failf(rulePrinted, "the owner sees %+v", q.Days)
		}
		l.expect(told, "table")
		l.expectNo(told, "model m")
		l.releaseDefault("plain", "personalise: false")
		_, told = l.live(s)
		l.expectNo(told, "model m")
	})
}

func TestOnlyTheSharedMetricLeaves(t *testing.T) {
	tier.Long.Require(t)
	personalStory(t, "", func(l *life, odd *lifeShop) {
		l.wantAnswer(odd, "personal")
		l.importRows(odd, store.Train, 200, true)
		q, told := l.live(odd)
		shared := math.Round(*q.Days[0].Shared * 100)
		if *q.Days[0].Personal < .7 || shared > 40 {
			l.failf(rulePrinted, "%v", q.Lines(false))
		}
		l.expect(told, fmt.Sprintf("auc of the federated model: 0.%02.0f0 on 200 rows", shared))
		l.expect(l.choir("status --all"), fmt.Sprintf("AUC 0.%02.0f0 live on 1 node", shared))
	})
}
