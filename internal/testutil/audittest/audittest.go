// Package audittest generates valid audit logs that span years, for tests and benchmarks of the
// audit verifier and the audit report. In each log, one coordinator runs differentially private
// jobs under an epsilon cap set by a privacy officer.
package audittest

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/protect"
	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
)

// Config describes the audit log to generate. Each job normally starts on a new day. Jobs share
// days if they would otherwise outlast the coordinator's certificate, which is valid for five
// years.
type Config struct {
	Nodes, Jobs  int
	Rounds       int // training rounds per job
	RoundsPerDay int // rounds that a job runs per day; 0 means all on one day
	Window       int // days of data that a round reads; 0 means all rows
	Absent       int // number of randomly chosen nodes that miss each round
}

// StartTime is the creation time of the generated federation. One hour after StartTime is a
// suitable time at which to verify the federation's certificates.
var StartTime = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

type generator struct {
	testing.TB
	Config
	rng     *rand.ChaCha8
	records [][]byte
	nodes   []string
	now     time.Time
}

// Generate returns a signed audit bundle and the fingerprint of its root certificate.
func Generate(t testing.TB, c Config) (*audit.Bundle, string) {
	g := &generator{TB: t, Config: c, rng: rand.NewChaCha8([32]byte{}), now: StartTime}
	root, err := seal.NewRoot("shop", StartTime, g.rng)
	g.must(err)
	key, officer := g.key(), g.key()
	chain, err := root.Certify(seal.RoleCoordinator, "a", publicKey(key), StartTime, 24*time.Hour*1825)
	g.must(err)
	policy := &audit.Decision{Cluster: "shop", Number: 1, Officer: "olga", Action: audit.DecidePolicy}
	policy.SetCap(1000, 1e-5)
	policy.Sign(officer)
	g.add(&audit.Genesis{Cluster: "shop", Root: root.Certificate().Raw, TimeMS: StartTime.UnixMilli(),
		Coordinators: []audit.Coordinator{{Name: "a", Address: "a:1", Chain: chain}},
		Officers:     [][32]byte{seal.KeyFingerprint(publicKey(officer))}},
		&audit.ProtocolAdopted{Version: protocol.ProtocolRecords.Version()}, policy)
	for i := range c.Nodes {
		name := fmt.Sprintf("shop-%04d", i)
		g.nodes = append(g.nodes, name)
		g.add(&audit.TokenCreated{ID: name, Role: "node"},
			&audit.Enrolled{Node: name, Key: publicKey(g.key()), Token: name})
	}
	terms := g.terms()
	for i := range c.Jobs {
		terms.Job = fmt.Sprint("job-", i)
		if i%(1+c.Jobs/1800) == 0 {
			g.nextDay()
		}
		g.job(terms)
	}
	head := audit.Head{Cluster: "shop", Size: uint64(len(g.records)),
		Root: audit.NewLog(g.records).Root()}
	head.Signatures = []audit.Signature{
		{Signer: "a", Signature: seal.Sign(key, audit.DomainHead, head.Message())}}
	return &audit.Bundle{Root: root.Certificate().Raw, Records: g.records, Head: head,
		Chains: []audit.Chain{{Name: "a", Certificates: chain}}}, root.Fingerprint()
}

func (g *generator) must(err error) {
	if err != nil {
		g.Fatal(err)
	}
}

func (g *generator) key() ed25519.PrivateKey {
	key, err := seal.NewKey(g.rng)
	g.must(err)
	return key
}

func publicKey(key ed25519.PrivateKey) ed25519.PublicKey { return key.Public().(ed25519.PublicKey) }

func (g *generator) digest() (d [sha256.Size]byte) {
	_, _ = g.rng.Read(d[:]) // ChaCha8.Read never fails
	return d
}

func (g *generator) add(records ...audit.Record) {
	for _, r := range records {
		g.records = append(g.records, audit.Encode(r))
	}
}

func (g *generator) nextDay() {
	g.now = g.now.Add(24 * time.Hour)
	g.add(&audit.Dated{TimeMS: g.now.UnixMilli()})
}

// terms returns the job terms of a private job with epsilon 1.
func (g *generator) terms() *audit.JobTerms {
	roundsPerRow := g.Rounds
	if g.Window > 0 && g.RoundsPerDay > 0 {
		roundsPerRow = min(roundsPerRow, g.Window*g.RoundsPerDay)
	}
	p, err := protect.Plan(
		fedavg.Privacy{Protect: "example", Epsilon: 1, Steps: 1, Window: g.Window}, roundsPerRow)
	g.must(err)
	text, err := json.Marshal(p)
	g.must(err)
	entry, round, budget := dp.Charges(p)
	return &audit.JobTerms{Spec: g.digest(), Purpose: "forecast returns", By: "otto",
		Rounds: uint64(g.Rounds), MinimumCohort: 1, Privacy: string(text), EntryPrice: entry[:],
		RoundPrice: round[:], Budget: budget[:]}
}

func (g *generator) job(terms *audit.JobTerms) {
	g.add(&audit.JobSubmitted{Job: terms.Job, Spec: terms.Spec}, terms)
	var model [32]byte
	for r := range g.Rounds + 1 {
		if g.RoundsPerDay > 0 && r > 1 && (r-1)%g.RoundsPerDay == 0 {
			g.nextDay()
		}
		model = g.round(terms.Job, uint64(r), model)
	}
	g.add(&audit.JobEnded{Job: terms.Job, State: "finished"})
}

// round adds the records of a round whose updates arrive in batches of 8, and returns the digest of
// the resulting model.
func (g *generator) round(job string, r uint64, from [32]byte) [32]byte {
	const statistics, training, weight = 1, 2, 1000
	cohort := slices.Clone(g.nodes)
	for range g.Absent {
		i := int(g.rng.Uint64() % uint64(len(cohort)))
		cohort = slices.Delete(cohort, i, i+1)
	}
	n := uint64(len(cohort))
	open := &audit.RoundOpened{Job: job, Round: r, Attempt: 1, RoundKind: training,
		Plan: g.digest(), Model: from, Cohort: cohort, MinimumCohort: 1, Goal: uint32(n)}
	end := &audit.RoundClosed{Job: job, Round: r, Attempt: 1, Sum: g.digest(), Count: n,
		Weight: int64(n) * weight, Model: g.digest()}
	if r == 0 {
		open.RoundKind, end.Statistics = statistics, g.digest()
	}
	g.add(open)
	for nodes := range slices.Chunk(cohort, 8) {
		b := &audit.BatchAccepted{Job: job, Round: r, Attempt: 1, Batch: g.digest(), Sum: end.Sum,
			Coordinator: "a"}
		for _, node := range nodes {
			b.Accepted = append(b.Accepted,
				audit.Accepted{Node: node, Update: g.digest(), Weight: weight})
		}
		g.add(b)
	}
	g.add(&audit.RoundCut{Job: job, Round: r, Attempt: 1, Count: n, Weight: end.Weight},
		&audit.Charged{Job: job, Round: r, Attempt: 1, Mechanism: "gaussian", Nodes: n}, end)
	return end.Model
}
