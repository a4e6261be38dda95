package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// The file has a key, an owner, a shop, and a column that its unlabelled rows reveal as leakage.
func TestAReplayDraftsTheSchemaOfTry(t *testing.T) {
	tier.Long.Require(t)
	rng, rows := rand.New(rand.NewPCG(1, 1)), "order_id,customer_id,day,shop,price,tip,minutes\n"
	for i := range 330 {
		outcome := ","
		if i%11 > 0 {
			outcome = fmt.Sprintf("%.2f,%.1f", 1+rng.Float64(), 20+rng.NormFloat64())
		}
		rows += fmt.Sprintf("A%d,C%d,2020-03-%02d,%s,%.2f,%s\n", 70000+7*i, 1000+rng.IntN(100), 1+i/12,
			[]string{"north", "south"}[i%2], 9*rng.Float64(), outcome)
	}
	file := filepath.Join(t.TempDir(), "orders.csv")
	if err := os.WriteFile(file, []byte(rows), 0o600); err != nil {
		t.Fatal(err)
	}
	draft := func(command ...string) string {
		dir := t.TempDir()
		_, errs, code := choir(t, append(command, file, "--label", "minutes", "--nodes-by", "shop",
			"--out", dir)...)
		text, err := os.ReadFile(filepath.Join(dir, "schema.yaml"))
		if code != exitOK || err != nil {
			t.Fatalf("%v: %v: %s", command, err, errs)
		}
		return string(text)
	}
	got, want := draft("simulate", "replay", "--from", "2020-03-28"), draft("try")
	if got != want {
		t.Errorf("a replay drafts\n%s\nand try\n%s", got, want)
	}
	for _, part := range []string{"name: shop", "key: true", "owner: true",
		"tip  # known only afterwards"} {
		if !strings.Contains(got, part) {
			t.Errorf("no %q in\n%s", part, got)
		}
	}
}

// A brand that arrives in the second half decides the label. A deployed job would not know it.
func TestAReplayDoesNotKnowLaterCategories(t *testing.T) {
	tier.Costly.Require(t)
	rng := rand.New(rand.NewPCG(1, 1))
	rows := "day,brand,weight,late\n"
	for i := range 1200 {
		brand := []string{"alba", "corro", "newcomer"}[rng.IntN(2+i/600)]
		rows += fmt.Sprintf("2020-03-%02d,%s,%.2f,%t\n", 1+i/50, brand, 9*rng.Float64(),
			brand == "newcomer" || rng.IntN(5) == 0)
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "parcels.csv")
	if err := os.WriteFile(file, []byte(rows), 0o600); err != nil {
		t.Fatal(err)
	}
	_, errs, code := choir(t, "simulate", "replay", file, "--label", "late", "--from", "2020-03-13",
		"--every", "6d", "--out", dir)
	text, err := os.ReadFile(filepath.Join(dir, "schema.yaml"))
	if code != exitOK || err != nil {
		t.Fatalf("%v: %s", err, errs)
	}
	if !strings.Contains(string(text), "corro") || strings.Contains(string(text), "newcomer") {
		t.Errorf("the replay drafts\n%s", text)
	}
}
