//go:build linux

package live_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/samples"
	"choir.example/internal/rpc/dialer"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/seal"

	"golang.org/x/sync/errgroup"
)

const nodesInProcess = 2500

// fleetSize returns the number of nodes in TestLargeFleet. 5,000 nodes need 6 GB of memory.
func fleetSize() int { return tier.Size(5000) }

// All nodes of a large fleet are invited to each round of a job that sets no duration. Then a
// coordinator is killed and restarted, so that all its nodes connect at once, and a second job
// runs.
func TestLargeFleet(t *testing.T) {
	tier.Scale.Require(t)
	if first, err := strconv.Atoi(tier.Setting("FIRST_NODE")); err == nil { // a child process
		runFleetPart(t, first)
	}
	s := newSite(t)
	s.bootstrap()
	s.choir("token", "create", "--uses", fmt.Sprint(fleetSize()), "--out", "all.token")
	s.choir("data", "generate", "shop", "--sessions", "60", "--to", "rows")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for from := 0; from < fleetSize(); from += nodesInProcess {
		env := append(s.env(), "CHOIR_TIER=full", "CHOIR_TEST_BINARY="+choir,
			fmt.Sprint("CHOIR_TEST_SIZE=", fleetSize()), fmt.Sprint("CHOIR_TEST_FIRST_NODE=", from))
		p := spawn(t, "fleet", s.dir, env, self, "-test.run=^TestLargeFleet$")
		eventually(t, 20*time.Minute, "nodes enrol", func() error {
			if !p.running() {
				return errEnded
			}
			_, err := os.Stat(s.path(fmt.Sprint("running-", from)))
			return err
		})
	}
	s.trainAll("first", 5)
	s.procs["c1"].kill()
	killed := time.Now()
	s.again("c1")
	eventually(t, 5*time.Minute, "all nodes are back", func() error {
		out, errs, _ := s.try("cluster", "nodes", "-o", "json")
		if n := len(regexp.MustCompile(`"state": ?"present"`).FindAllString(out, -1)); n < fleetSize() {
			return fmt.Errorf("%d are present %s", n, errs)
		}
		return nil
	})
	t.Logf("all were back %v after the kill", time.Since(killed).Round(time.Second))
	s.trainAll("second", 1)
}

// trainAll runs a job. Each round must count 99 % of the fleet.
func (s *site) trainAll(name string, rounds int) {
	began := time.Now()
	s.submitText(name, fmt.Sprintf("schema: shop.yaml\nrounds: %d\npublish: none\n"+
		"architecture: {name: mlp, hidden: [4]}\n", rounds))
	s.watchJob(name)
	s.t.Logf("%s: %v; c1 had at most %d MB", name, time.Since(began).Round(time.Second),
		s.procs["c1"].status(s.t, "VmHWM:")/1e6)
	for _, r := range s.ended(name, tier.Timeout).Rounds {
		s.t.Logf("%+v", r)
		if r.State != "closed" || r.Accepted < fleetSize()*99/100 {
			s.t.Fail()
		}
	}
}

// runFleetPart runs ordinary nodes in this process until it is killed.
func runFleetPart(t *testing.T, first int) {
	var g errgroup.Group
	g.SetLimit(8)
	for i := first; i < min(first+nodesInProcess, fleetSize()); i++ {
		g.Go(func() error { return startShop(t.Context(), fmt.Sprintf("shop-%05d", i)) })
	}
	if err := g.Wait(); err != nil {
		t.Fatal(err)
	}
	write(t, fmt.Sprint("running-", first), "")
	select {}
}

func startShop(ctx context.Context, name string) error {
	text, errText := os.ReadFile("all.token")
	token, errToken := seal.ParseToken(strings.TrimSpace(string(text)))
	rows, errRows := os.ReadFile("rows/sessions.csv")
	schema, errSchema := samples.ShopSchema()
	if err := cmp.Or(errText, errToken, errRows, errSchema); err != nil {
		return err
	}
	cfg := node.DefaultConfig()
	cfg.Name, cfg.Dir, cfg.Control = name, filepath.Join("shops", name), false
	deps := node.Deps{Now: time.Now, Rand: rand.Reader, Dial: dialer.TCP,
		Log: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))}
	if err := node.Enrol(ctx, cfg, deps, token); err != nil {
		return err
	}
	n, err := node.New(cfg, deps)
	if err == nil {
		err = n.Store().SetSchema(schema)
	}
	if err == nil {
		_, err = n.Store().Import(ctx, bytes.NewReader(rows), store.Source{Name: "rows.csv"})
	}
	if err == nil {
		go func() { deps.Log.Error("a node has stopped", "error", n.Run(ctx)) }()
	}
	return err
}
