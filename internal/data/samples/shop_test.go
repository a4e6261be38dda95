package samples_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/csv"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// shopRows returns a shop's sessions as rows, and the text of its files.
func shopRows(
	t *testing.T, seed uint64, sessions int,
) (s *schemas.Schema, rows []schemas.Row, text, purchases string) {
	t.Helper()
	shop, err := samples.GenerateShop(seed, 500, 200, sessions)
	if err != nil {
		t.Fatal(err)
	}
	var out, bought bytes.Buffer
	if err := shop.Sessions(&out, &bought, nil); err != nil {
		t.Fatal(err)
	}
	if s, err = samples.ShopSchema(); err != nil {
		t.Fatal(err)
	}
	text = out.String()
	err = readers.ReadCSV(&out, "sessions.csv", s,
		func(_ int, row schemas.Row) error { rows = append(rows, row); return nil })
	if err != nil || len(rows) != sessions {
		t.Fatalf("%d rows, %v", len(rows), err)
	}
	return s, rows, text, bought.String()
}

// train fits a model on the training rows, using the columns in s, and evaluates it on the test
// rows.
func train(t *testing.T, s *schemas.Schema, rows, test []schemas.Row, hidden, epochs int) float64 {
	t.Helper()
	stats, err := schemas.NewStatistics(s, schemas.Collect(s, rows))
	if err != nil {
		t.Fatal(err)
	}
	network, err := model.MLP(s.Features(), hidden).Compile()
	if err != nil {
		t.Fatal(err)
	}
	trainer, err := model.NewTrainer(network, 32)
	if err != nil {
		t.Fatal(err)
	}
	params := network.Initial(1)
	x, y := stats.Matrix(rows)
	if _, err := trainer.Train(t.Context(), params, x, y,
		model.TrainConfig{Epochs: epochs, Rate: 0.05, Seed: 1}); err != nil {
		t.Fatal(err)
	}
	x, y = stats.Matrix(test)
	return model.Evaluate(model.NewPredictor(network, params), x, y).AUC()
}

// A small network can learn the synthetic shop. On the sessions of a shop with a different seed,
// its AUC is at least 0.85. The formula's own probabilities reach 0.88, and a network with two
// units is clearly worse.
func TestShopIsLearnable(t *testing.T) {
	tier.Long.Require(t)
	s, rows, _, _ := shopRows(t, 1, 20_000)
	_, test, _, _ := shopRows(t, 2, 10_000)
	auc := train(t, s, rows, test, 32, 10)
	linear := train(t, s, rows, test, 2, 10) // two units can do little more than a linear model
	t.Logf("area under the curve %.4f; with two units %.4f", auc, linear)
	if auc < 0.85 {
		t.Errorf("a network of 32 units reaches %.4f, want 0.85", auc)
	}
	if linear > auc-0.02 || linear < 0.7 {
		t.Errorf("two units reach %.4f, a network %.4f: want less by 0.02, and above 0.7", linear, auc)
	}
}

// No single column determines the label: a model on the best column is much worse than the network.
func TestShopIsNotTrivial(t *testing.T) {
	s, rows, _, _ := shopRows(t, 1, 10_000)
	positives := 0
	for _, r := range rows {
		positives += int(r.Label(s))
	}
	if share := float64(positives) / float64(len(rows)); share < .15 || share > .45 {
		t.Errorf("%.2f of the sessions end in a purchase", share)
	}
	for i, c := range s.Columns {
		if c.Name == s.Label {
			continue
		}
		scores, labels := make([]float32, len(rows)), make([]float32, len(rows))
		for k, r := range rows {
			scores[k], labels[k] = float32(r[i]), r.Label(s)
		}
		auc := model.ExactAUC(scores, labels)
		if auc = max(auc, 1-auc); auc > 0.75 {
			t.Errorf("column %s alone gives %.3f", c.Name, auc)
		}
	}
}

// The same settings give the same bytes on every machine, and a different seed gives different
// bytes.
func TestShopIsTheSameEachTime(t *testing.T) {
	_, _, text, purchases := shopRows(t, 7, 300)
	_, _, again, _ := shopRows(t, 7, 300)
	_, _, other, _ := shopRows(t, 8, 300)
	if text != again || text == other {
		t.Error("the seed does not decide the shop")
	}
	sum := sha256.Sum256([]byte(text + purchases))
	if got, want := hex.EncodeToString(sum[:8]), "05471032318b1281"; got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
}

// The purchases file lists the sessions that ended with a purchase, at the discounted price.
func TestShopPurchasesAreOfItsSessions(t *testing.T) {
	_, _, text, purchases := shopRows(t, 3, 400)
	read := func(text string) (out []map[string]string) {
		all, err := csv.NewReader(strings.NewReader(text)).ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		for _, fields := range all[1:] {
			row := map[string]string{}
			for i, name := range all[0] {
				row[name] = fields[i]
			}
			out = append(out, row)
		}
		return out
	}
	bought := read(purchases)
	for _, s := range read(text) {
		if s["purchase"] != "true" {
			continue
		}
		p := bought[0]
		bought = bought[1:]
		if p["session"] != s["session"] || p["user"] != s["user"] || p["item"] != s["item"] {
			t.Fatalf("purchase %v of session %v", p, s)
		}
		if (p["paid"] == s["price"]) != (s["discount"] == "false") {
			t.Errorf("paid %s of %s, discount %s", p["paid"], s["price"], s["discount"])
		}
	}
	if len(bought) > 0 {
		t.Errorf("%d purchases of no session", len(bought))
	}
}

// Either all files are written or none, and the schema is the same in YAML and JSON.
func TestShopWritesItsFiles(t *testing.T) {
	shop, err := samples.GenerateShop(1, 20, 10, 50)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "shop")
	told := int64(0)
	paths, err := shop.Write(dir, func(done, _ int64) { told = done })
	if err != nil || len(paths) != 6 || told != 50 {
		t.Fatalf("%v, %v, %d told", paths, err, told)
	}
	lines := map[string]int{"sessions.csv": 51, "users.csv": 21, "items.csv": 11}
	for name, want := range lines {
		b, err := os.ReadFile(filepath.Join(dir, name))
		if n := bytes.Count(b, []byte("\n")); err != nil || n != want {
			t.Errorf("%s has %d lines, want %d (%v)", name, n, want, err)
		}
	}
	text, err := os.ReadFile(filepath.Join(dir, "shop.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var tree any
	if err := yaml.Unmarshal(text, &tree); err != nil {
		t.Fatal(err)
	}
	asJSON, err := json.Marshal(tree)
	if err != nil {
		t.Fatal(err)
	}
	fromYAML, err := schemas.ParseSchema(asJSON)
	if err != nil {
		t.Fatal(err)
	}
	schema, err := samples.ShopSchema()
	if err != nil || fromYAML.Digest() != schema.Digest() {
		t.Errorf("shop.yaml is another schema than shop.json (%v)", err)
	}
	if _, err := shop.Write(dir, nil); !errors.Is(err, fs.ErrExist) {
		t.Errorf("written over: %v", err)
	}
	if b, err := os.ReadFile(filepath.Join(dir, "shop.yaml")); err != nil || !bytes.Equal(b, text) {
		t.Errorf("what was there is gone: %v", err)
	}
	half := t.TempDir()
	if err := os.WriteFile(filepath.Join(half, "items.csv"), []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := shop.Write(half, nil); !errors.Is(err, fs.ErrExist) {
		t.Errorf("written over: %v", err)
	}
	if left, err := os.ReadDir(half); err != nil || len(left) != 1 {
		t.Errorf("%v are left, %v", left, err)
	}
}

func TestShopRefusesNumbers(t *testing.T) {
	for _, n := range [][3]int{{0, 1, 1}, {1, 0, 1}, {1, 1, 0}, {-1, 1, 1}, {1, 1, 1 << 30}} {
		if _, err := samples.GenerateShop(1, n[0], n[1], n[2]); err == nil ||
			!strings.Contains(err.Error(), "expected 1 to 100000000") {
			t.Errorf("%v: %v", n, err)
		}
	}
	shop, err := samples.GenerateShop(1, 1, 1, 10) // a category may have no item
	if err != nil {
		t.Fatal(err)
	}
	if err := shop.Sessions(io.Discard, io.Discard, nil); err != nil {
		t.Error(err)
	}
	if err := shop.Sessions(failing{}, io.Discard, nil); !errors.Is(err, errFull) {
		t.Errorf("a full disk: %v", err)
	}
}

var errFull = errors.New("the disk is full")

type failing struct{}

func (failing) Write([]byte) (int, error) { return 0, errFull }
