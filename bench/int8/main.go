//go:build unix

// Command int8 benchmarks int8 inference on one core. For the text encoder all-MiniLM-L6-v2, it
// compares choir's int8 implementation with onnxruntime's. It also compares choir's int8 and
// float32 implementations of that encoder, of ResNet-18 and of MobileNet v2. It exits with status 1
// if a speedup is below its goal.
//
//	go run ./bench/int8 -python python3 -questions banking77/test.csv
//
// The two implementations in each comparison run alternately, and the result is the median speedup
// over all repetitions. Times are CPU times and include tokenisation for texts. Run the command in
// the repository root. Python needs onnxruntime, tokenizers 0.23 and huggingface_hub, which
// downloads the encoders. The first run exports the image networks with random weights, and also
// needs torchvision and onnxscript.
package main

import (
	"cmp"
	"encoding/csv"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"choir.example/internal/kernel"
	"choir.example/internal/textencoder"
	"choir.example/model"
)

var (
	python    = flag.String("python", "python3", "the Python `program`")
	questions = flag.String("questions", "", "CSV `file` with a header row and texts in the "+
		"first column")
	models = flag.String("models", "build/networks",
		"`directory` in which the exported networks are cached")
	repetitions = flag.Int("turns", 31, "number of repetitions")
)

// Number of texts and images processed in one repetition.
const textsPerRepetition, imagesPerRepetition = 40, 3

// A timedFunc runs one repetition and returns the mean time per text or image.
type timedFunc func(turn int) time.Duration

type comparison struct {
	name, baselineName string
	goal               float64
	ours, theirs       timedFunc
}

func main() {
	log.SetFlags(0)
	flag.Parse()
	runtime.GOMAXPROCS(1)
	err := run()
	if err != nil {
		log.Fatal("int8: ", err)
	}
}

func run() error {
	if *questions == "" || *repetitions < 1 {
		return errors.New("-questions FILE is required, and -turns must be at least 1")
	}
	texts, err := readTexts(*questions)
	if err != nil {
		return err
	}
	rival, err := startONNXRuntime(*python)
	if err != nil {
		return err
	}
	defer rival.stop()
	rows, err := encoderRows(rival, texts)
	if err != nil {
		return err
	}
	for _, r := range []comparison{{name: "resnet18", goal: 1.3}, {name: "mobilenet_v2", goal: 1}} {
		r.baselineName = "float32"
		r.ours, r.theirs, err = imagePredictors(r.name)
		if err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
		rows = append(rows, r)
	}
	fmt.Printf("kernel %s, onnxruntime %s, %d repetitions\n",
		kernel.Path(), rival.Version, *repetitions)
	fmt.Printf("%-17s %-17s %8s %9s %6s %5s\n", "int8", "against", "ours (ms)",
		"theirs", "ratio", "goal")
	for _, r := range rows {
		err = errors.Join(err, r.compare())
	}
	return cmp.Or(rival.err, err)
}

// compare runs the comparison and prints its table row. It returns an error if the speedup is below
// the goal.
func (r comparison) compare() error {
	var ours, theirs, ratios []float64
	_, _ = r.ours(0), r.theirs(0) // warm up, so that buffers are allocated
	for turn := range *repetitions {
		a, b := 1e3*r.ours(turn).Seconds(), 1e3*r.theirs(turn).Seconds()
		ours, theirs, ratios = append(ours, a), append(theirs, b), append(ratios, b/a)
	}
	fmt.Printf("%-17s %-17s %8.2f %9.2f %6.2f %5.1f\n", r.name, r.baselineName, median(ours),
		median(theirs), median(ratios), r.goal)
	if !(median(ratios) >= r.goal) {
		return fmt.Errorf("the speedup of %s over %s is below its goal", r.name, r.baselineName)
	}
	return nil
}

func median(x []float64) float64 { return slices.Sorted(slices.Values(x))[len(x)/2] }

// readTexts returns the texts for each repetition, sampled at random from the whole file.
func readTexts(path string) ([][]string, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	records, err := csv.NewReader(f).ReadAll()
	if err != nil || len(records) < 2 {
		return nil, fmt.Errorf("read %s: %w", path, cmp.Or(err, errors.New("the file contains no texts")))
	}
	texts, rng := make([][]string, *repetitions), rand.New(rand.NewPCG(1, 1))
	for i := range *repetitions * textsPerRepetition {
		texts[i%*repetitions] = append(texts[i%*repetitions], records[1+rng.IntN(len(records)-1)][0])
	}
	return texts, nil
}

func encoderRows(r *onnxRuntime, texts [][]string) ([]comparison, error) {
	sides := map[textencoder.Precision]timedFunc{}
	for _, p := range []textencoder.Precision{textencoder.Int8, textencoder.Float32} {
		file, err := textencoder.Convert(os.DirFS(r.Folder), p)
		if err != nil {
			return nil, err
		}
		e, err := textencoder.Open(file)
		if err != nil {
			return nil, err
		}
		vector := make([]float32, e.Width())
		sides[p] = timed(textsPerRepetition, func(turn, i int) { e.Encode(texts[turn][i], vector) })
	}
	const name = "all-MiniLM-L6-v2"
	theirs := func(turn int) time.Duration { return r.encode(texts[turn]) / textsPerRepetition }
	return []comparison{{name, "onnxruntime int8", 1.1, sides[textencoder.Int8], theirs},
		{name, "float32", 1.5, sides[textencoder.Int8], sides[textencoder.Float32]}}, nil
}

// imagePredictors returns functions that time the int8 and float32 variants of a network. The
// functions run the same prediction code as a node.
func imagePredictors(name string) (rounded, whole timedFunc, err error) {
	path := filepath.Join(*models, name+"-legacy.onnx")
	if _, err := os.Stat(path); err != nil {
		export := exec.Command(*python, "model/internal/importer/testdata/networks.py", "--full",
			*models, name)
		out, err := export.CombinedOutput()
		if err != nil {
			return nil, nil, fmt.Errorf("export: %w\n%s", err, out)
		}
	}
	file, err := os.ReadFile(path)
	if err != nil {
		return nil, nil, err
	}
	m, err := model.ImportONNX(file, model.ONNXSource{})
	if err != nil {
		return nil, nil, err
	}
	tensors, err := model.Quantise(m.Network, m.Params)
	if err != nil {
		return nil, nil, err
	}
	image, out := make([]float32, m.Network.Inputs()), make([]float32, m.Network.Outputs())
	rng := rand.New(rand.NewPCG(2, 2))
	for i := range image {
		image[i] = float32(rng.NormFloat64())
	}
	of := func(p *model.Predictor) timedFunc {
		return timed(imagesPerRepetition, func(int, int) { p.Predict(image, out) })
	}
	return of(model.NewInt8Predictor(m.Network, tensors)), of(m.Predictor()), nil
}

func timed(pieces int, piece func(turn, i int)) timedFunc {
	return func(turn int) time.Duration {
		start := cpuTime()
		for i := range pieces {
			piece(turn, i)
		}
		return (cpuTime() - start) / time.Duration(pieces)
	}
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
