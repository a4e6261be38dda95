//go:build linux

package live_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/data"
)

// fashionDir returns the directory of Fashion-MNIST. If it is empty, tests use a few synthetic
// images.
func fashionDir() string { return tier.Setting("FASHION_MNIST") }

func imageRounds() int { return tier.Size(2) }

// pictures holds the training images of several nodes, and some test images.
type pictures struct {
	shape       []int
	classes     int
	train, test data.Set
	nodes       int
}

// stripes returns synthetic images whose class is the index of the brightest row.
func stripes() pictures {
	p := pictures{shape: []int{8, 8}, classes: 3, nodes: 3}
	rng := rand.New(rand.NewPCG(1, 2))
	for _, set := range []*data.Set{&p.train, &p.test} {
		for i := range 90 {
			for k := range 64 {
				v := rng.IntN(100)
				if k/8 == 2*(i%3)+1 {
					v += 150
				}
				set.X = append(set.X, float32(v)/255)
			}
			set.Y = append(set.Y, float32(i%3))
		}
	}
	return p
}

// csv writes some images of a set as rows of pixels, each with its node.
func (p *pictures) csv(t testing.TB, path string, set *data.Set, images []int) {
	t.Helper()
	var b strings.Builder
	width := p.shape[0] * p.shape[1]
	for k := range width {
		fmt.Fprintf(&b, "p%d,", k)
	}
	b.WriteString("kind,node\n")
	for _, i := range images {
		for _, v := range set.X[i*width : (i+1)*width] {
			fmt.Fprintf(&b, "%d,", int(v*255+.5))
		}
		fmt.Fprintf(&b, "c%d,%d\n", int(set.Y[i]), p.owner(i))
	}
	write(t, path, b.String())
}

// kinds returns the class names.
func (p *pictures) kinds() (names []string) {
	for c := range p.classes {
		names = append(names, fmt.Sprintf("c%d", c))
	}
	return names
}

// owner returns the zero-based index of the node that holds an image.
func (p *pictures) owner(i int) int { return i % p.nodes }

// all lists the images of a set.
func all(set *data.Set) (images []int) {
	for i := range set.Y {
		images = append(images, i)
	}
	return images
}

// learnt returns the images that an experiment trains on, in the experiment's order.
func (p *pictures) learnt(t testing.TB, path string) (images []int) {
	t.Helper()
	s := &schemas.Schema{Name: "images", Unit: "image", Label: "kind", Ignore: []string{"node"},
		Image: p.shape, Columns: []schemas.Column{{Name: "kind", Kind: schemas.Category,
			Categories: p.kinds()}}}
	s.Complete()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var rows []schemas.Row
	number := map[*float64]int{}
	if err := data.ReadCSV(f, path, s, func(_ int, row schemas.Row) error {
		number[&row[0]] = len(rows)
		rows = append(rows, row)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	parts, err := datasets.SplitFor(s, rows, rows[:1], 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range parts.Train {
		images = append(images, number[&row[0]])
	}
	return images
}

// Nodes that train on their own images produce a model that is bit-identical to that of an
// experiment with the same images.
func TestImages(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	p := stripes()
	if fashionDir() != "" {
		p = fashionPictures(t)
	}
	s := newSite(t)
	p.writeSchema(s)
	p.csv(t, s.path("all.csv"), &p.train, all(&p.train))
	p.csv(t, s.path("test.csv"), &p.test, all(&p.test))
	write(t, s.path("experiment.yaml"),
		fmt.Sprintf("name: experiment\ndata: {name: rows, path: all.csv, test: test.csv, schema: images.yaml, by: node}\npartition: {kind: natural}\narchitecture: {name: cnn}\nlocal: {batch: 32, learning_rate: 0.05}\nrounds: %d\n", imageRounds()))
	s.choir("simulate", "run", "experiment.yaml", "--out", "run")

	s.imageFederation(&p)
	s.choir("job", "submit", "experiment.yaml", "--schema", "images.yaml")
	// If each node has one class, no shared model beats the nodes' baselines, so it may be held.
	progress, _, _ := s.try("job", "watch", "experiment")
	if !strings.Contains(progress, "finished after round") {
		t.Fatal(progress)
	}
	s.choir("job", "model", "experiment", "--round", fmt.Sprint(imageRounds()), "--to",
		"real.safetensors")
	simulated, real := s.params("run/model.safetensors"), s.params("real.safetensors")
	if !slices.Equal(simulated.Params, real.Params) {
		t.Error("the federation's model is not that of the experiment")
	}
	x := p.test.X
	score := model.EvaluateClasses(real.Predictor(), p.classes, x, p.test.Y)
	t.Logf("accuracy %.4f on %d images", score.Accuracy(), score.Examples)
}

func (s *site) params(path string) *model.Model {
	s.t.Helper()
	body, err := os.ReadFile(s.path(path))
	if err != nil {
		s.t.Fatal(err)
	}
	m, err := model.DecodeAny(body)
	if err != nil {
		s.t.Fatal(err)
	}
	return m
}

// imageFederation starts a coordinator and nodes with the same names as an experiment's nodes. Each
// node trains on its images, and evaluates on some of the test images.
func (s *site) imageFederation(p *pictures) {
	s.t.Helper()
	learnt := p.learnt(s.t, s.path("all.csv"))
	write(s.t, s.path("pass"), passphrase+"\n")
	s.start("c1", "coordinator", "--bootstrap", "--config", "c1.yaml", "--root-key", "root.key",
		"--passphrase-file", "pass")
	s.ready("c1")
	s.choir("token", "create", "--uses", fmt.Sprint(p.nodes), "--out", "nodes.token")
	for i := range p.nodes {
		name := fmt.Sprintf("node-%02d", i+1)
		write(s.t, s.path(name+".yaml"),
			fmt.Sprintf("name: %[1]s\ndir: %[1]s\nhttp: \"\"\nhealth: 127.0.0.1:%s\n",
				name, freeport.Port(s.t)))
		s.start(name, "node", "--join-file", "nodes.token", "--config", name+".yaml")
		s.ready(name)
		p.importAt(s, name, i, learnt)
	}
	eventually(s.t, tier.Timeout, "all nodes are there", func() error {
		if out := s.choir("cluster", "nodes"); strings.Count(out, "present") < p.nodes {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
}

// fashionPictures returns Fashion-MNIST for ten nodes.
func fashionPictures(t *testing.T) (p pictures) {
	p = pictures{shape: []int{28, 28}, classes: 10, nodes: 10}
	var err error
	if p.train, p.test, err = samples.FashionMNIST(fashionDir()); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *pictures) writeSchema(s *site) {
	write(s.t, s.path("images.yaml"),
		fmt.Sprintf("name: images\nunit: image\nlabel: kind\nignore: [node]\nimage: [%d, %d]\ncolumns:\n  - {name: kind, kind: category, categories: [%s]}\n",
			p.shape[0], p.shape[1], strings.Join(p.kinds(), ", ")))
}

// importAt gives the i-th node its share of the training images and of the test images.
func (p *pictures) importAt(s *site, name string, i int, learnt []int) {
	others := func(image int) bool { return p.owner(image) != i }
	p.csv(s.t, s.path("train.csv"), &p.train, slices.DeleteFunc(slices.Clone(learnt), others))
	p.csv(s.t, s.path("validation.csv"), &p.test, slices.DeleteFunc(all(&p.test), others))
	for _, part := range []string{"train", "validation"} {
		s.choir("data", "import", "--config", name+".yaml", "--schema", "images.yaml", "--part", part,
			part+".csv")
	}
}
