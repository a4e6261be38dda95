package choir_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "choir.example/"

// storeys says what a package may reach of ours, directly or through others. The longest prefix of
// its path counts, and a name stands for everything below it.
var storeys = map[string][]string{
	"internal/leaf":      {"internal/leaf"},
	"internal/seam":      {"internal/leaf", "internal/seam"},
	"internal/wire":      {"internal/leaf", "internal/wire", "proto"},
	"internal/answering": {"internal/leaf", "internal/seam", "model"},
	"internal/job": {"internal/leaf", "internal/seam", "internal/job", "model", "fedavg",
		"privacy/dp", "privacy/secagg", "proto"},
	"internal/oversight": {"internal/leaf", "internal/seam", "privacy"},
	"proto":              {},
	"model":              {"internal/leaf", "internal/seam", "model"},
	"model/predict":      {"internal/leaf", "internal/seam", "internal/answering", "model"},
	"fedavg":             {"internal/leaf", "internal/seam", "model"},
	"privacy":            {"internal/leaf", "internal/seam", "privacy"},
	"coordinator":        {"internal", "model", "fedavg", "privacy", "proto", "coordinator"},
	"node":               {"internal", "model", "fedavg", "privacy", "proto", "node"},
	"simulate": {"internal", "model", "fedavg", "privacy", "proto", "coordinator", "node",
		"simulate"},
}

// arrows says what each room may import of ours directly, beside the leaves and seams that its
// storey reaches. docs/explanation/architecture.md draws it; change both together.
var arrows = map[string][]string{
	"internal/wire/slowline": {"internal/wire/rpc"},
	"internal/wire/rpc":      {"proto/choir/v1"},
	"internal/wire/uptake":   {"proto/choir/v1"},
	"internal/wire/groups":   {"proto/choir/v1"},
	"internal/wire/ownerid":  {},
	"internal/wire/jobwatch": {"proto/choir/v1"},
	"internal/job/defaults":  {"internal/job/stopping", "fedavg", "model"},
	"internal/oversight":     {"privacy/audit", "privacy/dp"},
	"internal/job/stopping":  {"model"},
	"internal/job/footprint": {"fedavg"},
	"internal/job/encoding":  {"fedavg", "model", "privacy/secagg"},
	"internal/job/protect":   {"fedavg", "model", "privacy/dp"},
	"internal/job/trainer":   {"fedavg", "model"},
	"internal/job/shadow":    {"fedavg", "model"},
	"internal/job/variants":  {"internal/job/jobspec", "proto/choir/v1", "model"},
	"internal/job/traffic": {"internal/job/jobspec", "internal/job/shadow", "proto/choir/v1",
		"fedavg", "model"},
	"internal/job/jobspec": {"internal/job/encoding", "internal/job/protect", "proto/choir/v1",
		"internal/job/stopping", "fedavg", "model"},

	"model/kernel":               {},
	"model/codec":                {"model/kernel"},
	"model/internal/data":        {"model/codec"},
	"model/internal/safetensors": {},
	"model/internal/grid":        {},
	"model/internal/onnxfile":    {},
	"model/internal/parquet":     {"model/internal/grid"},
	"model/internal/xlsx":        {"model/internal/grid"},
	"model/internal/flat":        {"model/kernel", "model/internal/safetensors"},
	"model/internal/losses":      {"model/kernel", "model/internal/flat"},
	"model/internal/metrics":     {"model/internal/flat"},
	"model/internal/onnx": {"model/kernel", "model/internal/data", "model/internal/flat",
		"model/internal/losses", "model/internal/safetensors"},
	"model/internal/packed": {"model/kernel"},
	"model/internal/nn": {"model/kernel", "model/internal/data", "model/internal/flat",
		"model/internal/packed",
		"model/internal/losses", "model/internal/onnx", "model/internal/safetensors"},
	"model/internal/catalogue": {"model/internal/data", "model/internal/nn"},
	"model/internal/external": {"model/internal/flat", "model/internal/nn",
		"model/internal/safetensors"},
	"model/internal/importer": {"model/internal/classic", "model/internal/data",
		"model/internal/forest",
		"model/internal/families", "model/internal/flat", "model/internal/nn", "model/internal/onnxfile"},
	"model/internal/trees": {"model/internal/onnx"},
	"model/internal/classic": {"model/internal/families", "model/internal/flat",
		"model/internal/forest", "model/internal/nn", "model/internal/onnxfile"},
	"model/internal/forest": {"model/internal/flat", "model/internal/onnx"},
	"model/internal/families": {"model/kernel", "model/internal/data", "model/internal/flat",
		"model/internal/forest", "model/internal/onnxfile",
		"model/internal/losses", "model/internal/nn", "model/internal/onnx", "model/internal/trees"},
	"model": {"model/kernel", "model/internal"},
	"model/data": {"model/internal/data", "model/internal/grid", "model/internal/parquet",
		"model/internal/xlsx"},
	"model/compress": {"model"},
	"model/csource":  {"model"},
	"model/task":     {"model"},

	"proto/choir/v1":               {},
	"proto/inference":              {},
	"fedavg":                       {"internal", "model", "model/codec", "model/kernel", "model/task"},
	"privacy/seal":                 {"internal"},
	"privacy/dp":                   {},
	"privacy/secagg":               {},
	"privacy/audit":                {"internal", "privacy/seal", "privacy/dp", "privacy/secagg"},
	"coordinator/state":            {"internal", "model", "fedavg", "privacy", "proto"},
	"coordinator/internal/disk":    {"internal"},
	"coordinator/internal/tasks":   {},
	"coordinator/internal/canary":  {"internal", "proto", "coordinator/state"},
	"coordinator/internal/fixture": {"internal", "privacy"},
	"coordinator/internal/cluster": {"internal", "privacy", "proto", "coordinator/state",
		"coordinator/internal"},
	"coordinator/internal/blobs": {"internal", "privacy", "proto", "coordinator/state",
		"coordinator/internal"},
	"coordinator/internal/rounds": {"internal", "model", "fedavg", "privacy", "proto",
		"coordinator/state", "coordinator/internal"},
	"coordinator/web": {"internal", "model", "privacy", "proto", "coordinator/state"},
	"coordinator": {"internal", "model", "fedavg", "privacy", "proto", "coordinator/state",
		"coordinator/web", "coordinator/internal"},
	"node/store":     {"internal", "model", "privacy", "node/store/internal"},
	"node/inference": {"internal", "model", "privacy", "proto/inference", "node/store"},
	"node": {"internal", "model", "fedavg", "privacy", "proto", "node/store",
		"node/inference", "node/internal"},
	"node/mobile":                  {"model/data", "privacy/seal", "node"},
	"cmd/libchoir":                 {"node/mobile"},
	"node/store/internal/forget":   {"model"},
	"node/store/internal/keyindex": {},
	"node/store/internal/sorter":   {},
	"node/store/internal/overlap":  {"node/store/internal/sorter"},
	"node/internal/compare":        {"internal", "model", "fedavg", "node/internal/examples"},
	"node/internal/examples":       {"internal", "model", "fedavg", "node/store"},
	"node/internal/heads":          {"internal", "privacy", "proto"},
	"node/internal/erasures":       {"internal", "node/store", "privacy"},
	"node/internal/leaving":        {"internal", "privacy"},
	"node/internal/masking":        {"internal", "privacy", "proto"},
	"node/internal/orders":         {"internal", "privacy", "proto"},
	"node/internal/retention":      {"internal", "node/store", "node/inference"},
	"node/internal/learnt":         {"node/store", "proto"},
	"node/internal/succession":     {"internal", "privacy", "proto"},
	"node/internal/nodetest":       {"internal", "model", "privacy"},
	"node/internal/storetest":      {"node/store", "node/internal/nodetest", "privacy"},
	"simulate/recount":             {"internal", "model", "fedavg", "privacy", "proto"},
	"simulate/attack":              {"internal"},
	"simulate/partition":           {"internal", "model"},
	"simulate/dataset":             {"internal", "model", "simulate/partition"},
	"simulate/federation": {"internal", "model", "fedavg", "privacy", "proto", "coordinator",
		"node"},
	"simulate/demo": {"internal", "model", "fedavg", "privacy", "proto", "coordinator", "node",
		"simulate/federation", "simulate/partition", "simulate/recount"},
	"simulate/report":           {"internal", "simulate", "simulate/partition"},
	"simulate/internal/fixture": {"model", "simulate/partition"},
	"simulate": {"internal", "model", "fedavg", "privacy", "proto", "coordinator", "node",
		"simulate/attack", "simulate/dataset", "simulate/demo", "simulate/federation",
		"simulate/partition"},
	"live":               {},
	"examples":           {},
	"examples/strategy":  {"fedavg", "simulate"},
	"examples/partition": {"simulate", "simulate/partition"},
	"examples/rule":      {"fedavg", "simulate"},
	"examples/attack":    {"fedavg", "simulate", "simulate/attack"},
	"bench/instructions": {"model"},

	"internal/answering": {"internal/leaf/kind", "model", "model/task"},
	"model/predict": {"internal/answering", "internal/leaf/exact", "model", "model/internal/data",
		"model/task"},
	"web":                 {},
	"web/internal/bridge": {"model/predict", "model/task"},
	"model/recommend":     {"internal", "model", "model/data"},

	"cmd/choir/internal/cli":      {"internal", "privacy/seal"},
	"cmd/choir/internal/clock":    {},
	"cmd/choir/internal/quality":  {"model", "proto"},
	"cmd/choir/internal/yamlfile": {"internal", "cmd/choir/internal/cli"},
	"cmd/choir/internal/rowsfile": {"internal", "model/data", "simulate/report",
		"cmd/choir/internal/cli", "cmd/choir/internal/yamlfile"},
	"cmd/choir/internal/tryout": {"internal", "fedavg", "model", "simulate",
		"simulate/dataset", "simulate/partition", "cmd/choir/internal/cli"},
	"cmd/choir/internal/modelfile": {"model", "model/compress", "cmd/choir/internal/cli",
		"cmd/choir/internal/rowsfile", "cmd/choir/internal/yamlfile"},
	"cmd/choir/internal/experimentfile": {"internal", "model/data", "simulate",
		"cmd/choir/internal/cli", "cmd/choir/internal/rowsfile", "cmd/choir/internal/yamlfile",
		"simulate/dataset"},
	"cmd/choir/internal/jobfile": {"internal", "model", "fedavg", "proto", "coordinator/state",
		"simulate", "cmd/choir/internal/cli", "cmd/choir/internal/experimentfile",
		"cmd/choir/internal/rowsfile", "cmd/choir/internal/yamlfile"},
	"cmd/choir/internal/compression": {"internal", "model", "proto", "coordinator/state",
		"cmd/choir/internal/cli", "cmd/choir/internal/jobfile", "cmd/choir/internal/modelfile",
		"cmd/choir/internal/quality", "cmd/choir/internal/rowsfile", "cmd/choir/internal/yamlfile"},
	"cmd/choir/internal/sweep": {"internal", "privacy/seal", "simulate", "simulate/partition",
		"simulate/report", "cmd/choir/internal/cli", "cmd/choir/internal/experimentfile",
		"cmd/choir/internal/yamlfile", "simulate/dataset", "simulate/federation", "model/task"},
	"cmd/choir/internal/central": {"internal", "model", "cmd/choir/internal/cli",
		"cmd/choir/internal/modelfile", "cmd/choir/internal/rowsfile", "simulate/dataset"},
	"cmd/choir/internal/client": {"internal", "privacy", "proto", "cmd/choir/internal/cli",
		"cmd/choir/internal/clock", "cmd/choir/internal/yamlfile"},
	"cmd/choir/internal/longlog":     {"internal", "fedavg", "privacy"},
	"cmd/choir/internal/trace":       {"internal", "privacy"},
	"cmd/choir/internal/auditreport": {"internal", "fedavg", "privacy"},
	"cmd/choir/internal/console": {"internal", "cmd/choir/internal/cli",
		"cmd/choir/internal/client"},
	"cmd/choir/internal/daemon": {"internal", "privacy/seal", "cmd/choir/internal/cli",
		"cmd/choir/internal/clock", "cmd/choir/internal/yamlfile"},
	"cmd/choir": {"internal", "model", "fedavg", "privacy", "proto", "coordinator",
		"coordinator/state", "node", "simulate", "simulate/partition", "simulate/report",
		"cmd/choir/internal", "simulate/demo"},
}

// contained says which rooms may import a third party, by prefix of its import path.
var contained = map[string][]string{
	"github.com/hashicorp/raft":       {"coordinator/internal", "coordinator"},
	"github.com/hashicorp/memberlist": {"coordinator/internal", "coordinator"},
	"go.etcd.io/bbolt":                {"coordinator/internal", "coordinator", "node/store"},
	"github.com/prometheus": {"coordinator/internal", "coordinator", "node",
		"internal/leaf/scrape"},
	"filippo.io/age":                 {"privacy/seal", "node/internal/nodetest"},
	"filippo.io/edwards25519":        {"privacy/secagg"},
	"github.com/parquet-go":          {"model/internal/parquet"},
	"github.com/klauspost/compress":  {"model/internal/parquet"},
	"github.com/pierrec/lz4":         {"model/internal/parquet"},
	"golang.org/x/mod":               {"privacy/audit"},
	"golang.org/x/sys/cpu":           {"model/kernel"},
	"golang.org/x/time":              {"node"},
	"gonum.org/v1/gonum":             {"model/kernel", "simulate"},
	"github.com/alecthomas/kong":     {"cmd/choir"},
	"github.com/schollz/progressbar": {"cmd/choir", "cmd/choir/internal/cli"},
	"go.yaml.in/yaml":                {"cmd/choir/internal/yamlfile"},
	"google.golang.org/grpc": {"coordinator/internal", "coordinator", "node", "simulate",
		"simulate/federation",
		"cmd/choir", "proto", "internal/wire/rpc", "internal/wire/slowline", "cmd/choir/internal/client",
		"cmd/choir/internal/daemon"},
	"golang.org/x/sys": {"model/kernel", "privacy/seal", "internal/leaf/osfile",
		"internal/leaf/lockdir", "internal/leaf/diskspace", "internal/leaf/sockets",
		"internal/leaf/power"},
	"google.golang.org/genproto":    {"internal/wire/rpc"},
	"golang.org/x/crypto":           {"privacy/seal", "privacy/secagg"},
	"github.com/hashicorp/go-hclog": {"coordinator/internal", "coordinator"},
	"google.golang.org/protobuf": {"internal/wire/rpc", "coordinator", "coordinator/state", "node",
		"simulate", "cmd/choir", "proto", "model/internal/onnx", "internal/job/jobspec",
		"model/internal/onnxfile"},
}

type goPackage struct {
	ImportPath string
	Imports    []string
	Deps       []string // direct or not
}

// listed is what go list says of all packages.
var listed = sync.OnceValues(func() ([]byte, error) {
	cmd := exec.Command("go", "list", "-json=ImportPath,Imports,Deps", "./...")
	cmd.Stderr = os.Stderr
	return cmd.Output()
})

func listPackages(t *testing.T) []goPackage {
	t.Helper()
	out, err := listed()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []goPackage
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p goPackage
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

// under reports whether path is room or below it.
func under(path, room string) bool { return path == room || strings.HasPrefix(path, room+"/") }

func TestArrows(t *testing.T) {
	for _, p := range listPackages(t) {
		room, ours := strings.CutPrefix(p.ImportPath, module)
		if !ours {
			continue
		}
		allowed, known := arrows[room]
		if !known && !isLow(room) {
			t.Errorf("%s is in no row of the table", room)
		}
		for _, imported := range p.Imports {
			if path, ok := strings.CutPrefix(imported, module); ok && !isLow(path) &&
				!anyUnder(path, allowed) {
				t.Errorf("%s imports %s against the table", room, path)
			}
			for third, rooms := range contained {
				if under(imported, third) && !anyUnder(room, rooms) {
					t.Errorf("%s imports %s, which stays in %v", room, imported, rooms)
				}
			}
		}
	}
}

// isLow reports whether a package is a leaf or a seam, which all storeys above them may import.
func isLow(path string) bool { return under(path, "internal/leaf") || under(path, "internal/seam") }

func TestArrowsPointDownThroughOthers(t *testing.T) {
	for _, p := range listPackages(t) {
		room, storey := strings.TrimPrefix(p.ImportPath, module), ""
		for name := range storeys {
			if under(room, name) && len(name) > len(storey) {
				storey = name
			}
		}
		if storey == "" && under(room, "internal") {
			t.Errorf("%s is in no storey of internal", room)
		}
		for _, reached := range p.Deps {
			path, ours := strings.CutPrefix(reached, module)
			if ours && storey != "" &&
				!slices.ContainsFunc(storeys[storey], func(s string) bool { return under(path, s) }) {
				t.Errorf("%s reaches %s, and %s may reach only %v", room, path, storey, storeys[storey])
			}
		}
	}
}

// anyUnder reports whether the path is one of the rooms; a room of one word includes what is below
// it.
func anyUnder(path string, rooms []string) bool {
	for _, r := range rooms {
		if path == r || strings.HasSuffix(r, "/internal") && under(path, r) ||
			!strings.Contains(r, "/") && r != "coordinator" && r != "simulate" &&
				under(path, r) {
			return true
		}
	}
	return false
}
