package repocheck

import (
	"slices"
	"strings"
	"testing"
)

// base lists the packages that are independent of models, privacy and messages. Every layer except
// proto may import them, and they import only each other.
var base = []string{
	"internal/argsort",
	"internal/config",
	"internal/data/charset",
	"internal/data/dialects",
	"internal/data/filedigest",
	"internal/data/imagefile",
	"internal/data/textvalue",
	"internal/data/timezone",
	"internal/encoding",
	"internal/usererr",
	"internal/job/capability",
	"internal/job/family",
	"internal/job/generation",
	"internal/job/mechanism",
	"internal/job/trainercode",
	"internal/job/trainermetrics",
	"internal/memo",
	"internal/modelimport",
	"internal/platform",
	"internal/present/advice",
	"internal/present/format",
	"internal/present/names",
	"internal/present/plot",
	"internal/present/theme",
	"internal/protocol",
	"internal/reasons",
	"internal/sortedmap",
	"internal/telemetry",
}

// shared lists the packages that coordinators, nodes and all higher layers may import.
var shared = []string{"internal", "model", "fedavg", "privacy", "proto"}

// workflows is the directory of the packages that implement commands.
const workflows = "cmd/choir/internal/workflow"

const matrixFile = "cmd/choir/internal/matrixfile"

// evalCore is the package of metrics and statistical tests. Unlike its subpackages, it is in a
// lower layer than model, the same as internal/data. Any package that may import model may import
// it.
const evalCore = "internal/eval"

func sharedAnd(more ...string) []string { return slices.Concat(shared, more) }

// layers lists what a package may import, directly or indirectly, in addition to base and its own
// layer. Each name also covers its subpackages, and a package belongs to the longest matching name.
// Any package that may import model may also import internal/data and internal/kernel.
// docs/internals/packages.md describes the layers; change both together.
var layers = map[string][]string{
	"proto":                   {},
	"privacy":                 {},
	"privacy/seal":            {},
	"privacy/dp":              {},
	"internal/secagg":         {},
	"privacy/audit":           {"privacy"},
	"internal/kernel":         {},
	"internal/encoding/codec": {"internal/kernel"},
	"internal/tiles":          {"internal/kernel", "internal/encoding/codec"},
	"model/internal":          {"internal/kernel", "internal/encoding/codec"},
	"model":                   {},
	"model/data":              {"model/internal", "internal/kernel", "internal/encoding/codec"},
	"model/predict":           {"model", "internal/predict/predictor", "internal/textencoder"},
	"fedavg":                  {"model"},

	"internal/basket": {"internal/data", evalCore, "internal/kernel", "internal/encoding/codec"},

	"internal/data": {"internal/kernel", "internal/encoding/codec"},
	"internal/eval": {"model", "fedavg", "internal/job", "internal/predict/personal", "privacy",
		"internal/predict/forecast", "proto"},
	"internal/job": {"model", "fedavg", "internal/eval", "internal/predict/personal", "privacy/dp",
		"internal/predict/forecast", "internal/secagg", "proto"},
	"internal/predict":          {"model"},
	"internal/present":          {"privacy", "proto"},
	"internal/reasons/reasonpb": {"proto"},
	"internal/rpc":              {"proto", "privacy/seal"},
	"internal/sealedfile":       {"privacy/seal"},
	"internal/textencoder":      {"model"},
	"internal/testutil":         {"internal/rpc", "proto", "privacy/seal"},
	workflows:                   sharedAnd("coordinator", "node", "simulate", "cmd/choir/internal/hub", matrixFile),

	"internal/present/metricfmt": {"model", "internal/eval/scorecard", "internal/predict/personal",
		"internal/predict/forecast", "proto"},
	"internal/present/runs": shared,

	// These two workflows do not run a federation.
	"cmd/choir/internal/workflow/modelcompress": sharedAnd(matrixFile),
	"cmd/choir/internal/workflow/parity":        {"model", "internal/predict", matrixFile},

	"internal/alerts": shared,
	"cmd/choir/internal/auditreport": {"internal/job", "internal/present", "model", "fedavg", "privacy",
		"proto"},
	"internal/testutil/audittest": {"internal/job", "model", "fedavg", "privacy"},
	"internal/testutil/browsing":  {"internal/data", "model"},
	"internal/testutil/planted":   {"model"},

	"internal/state":        shared,
	"internal/consolepages": shared,
	"coordinator/internal":  shared,
	"coordinator":           shared,
	"node/store":            {"internal", "model", "privacy"},
	"node/internal/inference": sharedAnd("node/store", "node/internal/historycache",
		"node/internal/httptoken", "node/internal/openai", "node/internal/recorder"),
	"node/internal":      sharedAnd("node/store", "node/internal/inference"),
	"node":               shared,
	"simulate/attack":    {},
	"simulate/partition": {"model"},
	"simulate/dataset":   {"model", "simulate/partition"},
	"internal/recount":   shared, // checks coordinators and nodes without importing them
	"simulate":           sharedAnd("coordinator", "node"),
	"cmd/choir":          sharedAnd("coordinator", "node", "simulate"),
	"cmd/libchoir":       sharedAnd("node"),
	"web":                {"model", "internal/predict/predictor", "internal/textencoder"},
	"bench":              {"model"},
	"bench/int8":         {"model", "internal/textencoder"},
	"examples":           sharedAnd("coordinator", "node", "simulate"),
	"live":               {},

	storeEngine:                     {"internal", "internal/kernel", "internal/encoding/codec", "privacy/seal"},
	storeTable:                      storeLayer(storeEngine),
	"node/store/internal/ingest":    storeLayer(storeEngine, storeTable),
	"node/store/internal/retention": storeLayer(storeEngine, storeTable),
	"node/store/internal/recovery":  storeLayer(storeEngine, storeTable),
}

const storeEngine, storeTable = "node/store/internal/engine", "node/store/internal/table"

// storeLayer returns what a layer of the store may import: the given lower layers, and the small
// packages that hold no table state.
func storeLayer(lower ...string) []string {
	const dir = "node/store/internal/"
	return append(lower, "internal", "model", "privacy", dir+"forget", dir+"keyindex",
		dir+"overlap", dir+"sorter")
}

// unreachable lists imports that are forbidden although layers allows them. They keep the predictor
// for web pages small.
var unreachable = map[string][]string{
	"model/predict":              {"model/csource"},
	"internal/predict/predictor": {"model/csource"},
}

// coordinatorUsers lists the trees that may reach the coordinator's state and console.
var coordinatorUsers = []string{"internal/state", "internal/consolepages", "coordinator",
	"simulate", "cmd/choir", "examples"}

// dataPackages lists the packages of the data layer, lowest first. A package may not import one
// that is listed after it.
var dataPackages = []string{
	"internal/data/dialects", "internal/data/schemas", "internal/data/growth",
	"internal/data/datasets", "internal/data/validate", "internal/data/readers/grid",
	"internal/data/readers/parse", "internal/data/readers/parquet", "internal/data/readers/xlsx",
	"internal/data/readers/arrays",
	"internal/data/readers", "internal/data/plansfile", "internal/data/productfile",
	"internal/data/infer", "internal/data/samples", "model/data",
}

// highestData maps a directory tree to the last entry of dataPackages that it may import; the
// longest matching name applies. This keeps file readers out of code that needs only a schema.
// Coordinators need readers for a job's public and validation sets.
var highestData = map[string]string{
	"coordinator":                 "internal/data/readers",
	"internal/state":              "internal/data/validate",
	"fedavg":                      "internal/data/schemas",
	"internal":                    "internal/data/validate",
	"internal/data/datatest":      "internal/data/samples",
	"internal/testutil/planted":   "internal/data/readers",
	"internal/consolepages":       "internal/data/readers",
	"internal/predict/predictor":  "internal/data/schemas",
	"cmd/choir/internal/workflow": "model/data",
	"model":                       "internal/data/schemas",
	"model/recommend":             "internal/data/datasets",
	"node/store/internal/forget":  "internal/data/validate",
	storeEngine:                   "internal/data/validate",
	"web":                         "internal/data/schemas",
}

// wrapperUsers lists the packages that may import model/data, because public structs use its Format
// and Options types.
var wrapperUsers = []string{"cmd/choir/internal/tableimport", "node", "node/internal/inference",
	"node/store/internal/ingest", "simulate/dataset"}

// contained maps the import path prefix of a third-party dependency to the packages that may import
// it.
var contained = map[string][]string{
	"github.com/hashicorp/raft":       {"coordinator/internal/...", "coordinator"},
	"github.com/hashicorp/memberlist": {"coordinator/internal/...", "coordinator"},
	"github.com/hashicorp/go-hclog":   {"coordinator/internal/...", "coordinator"},
	"go.etcd.io/bbolt":                {"coordinator/internal/...", "coordinator", storeEngine},
	"github.com/prometheus": {"coordinator/internal/...", "coordinator", "node/...",
		"internal/telemetry/scrape"},
	"filippo.io/age":                        {"privacy/seal", "node/internal/nodetest"},
	"filippo.io/edwards25519":               {"internal/secagg"},
	"github.com/coder/websocket":            {"internal/rpc/wsconn"},
	"github.com/cespare/xxhash":             {"internal/tiles"},
	"github.com/gofrs/flock":                {"internal/platform/lockdir"},
	"github.com/edsrzf/mmap-go":             {"internal/platform/mapfile"},
	"github.com/hashicorp/go-retryablehttp": {"cmd/choir/internal/hub"},
	"github.com/parquet-go":                 {"internal/data/readers/parquet"},
	"github.com/klauspost/compress":         {"internal/data/readers/parquet"},
	"github.com/pierrec/lz4":                {"internal/data/readers/parquet"},
	"github.com/rivo/uniseg":                {"internal/textencoder/tokens", "cmd/choir/internal/cli"},
	"golang.org/x/mod":                      {"privacy/audit"},
	"golang.org/x/net/idna":                 {"internal/present/names"},
	"golang.org/x/sys":                      {"internal/kernel", "privacy/seal", "internal/platform/...", "internal/encoding/blob"},
	"golang.org/x/sys/cpu":                  {"internal/kernel", "internal/encoding/blob"},
	"golang.org/x/time":                     {"node/..."},
	"golang.org/x/crypto":                   {"privacy/seal", "internal/secagg", "coordinator/internal/intake"},
	"gonum.org/v1/gonum":                    {"internal/kernel", "simulate", evalCore},
	"github.com/alecthomas/kong":            {"cmd/choir", "cmd/choir/internal/commands/..."},
	"github.com/schollz/progressbar":        {"cmd/choir/internal/commands/...", "cmd/choir", "cmd/choir/internal/cli"},
	"go.yaml.in/yaml":                       {"internal/config/yamlfile"},
	"google.golang.org/genproto":            {"internal/rpc"},
	"google.golang.org/grpc": {"coordinator/internal/...", "coordinator", "node/...", "simulate",
		"simulate/federation", "cmd/choir", "cmd/choir/internal/commands/...",
		"cmd/choir/internal/client", "cmd/choir/internal/daemon", "proto/...", "internal/rpc",
		"internal/testutil/slowline"},
	"google.golang.org/protobuf": {"internal/rpc", "coordinator", "internal/state", "node/...",
		"coordinator/internal/presence", "coordinator/internal/rounds",
		"simulate", "cmd/choir", "cmd/choir/internal/commands/...", "proto/...",
		"cmd/choir/internal/jobfile",
		"model/internal/onnx", "model/internal/onnxfile", "internal/job/jobspec"},

	"golang.org/x/text/encoding/htmlindex": {"internal/data/charset"},
}

func TestArrows(t *testing.T) {
	for _, p := range listPackages(t) {
		path, ours := strings.CutPrefix(p.ImportPath, module)
		if !ours || len(p.GoFiles) == 0 {
			continue
		}
		layer, known := layerOf(path)
		if !known && !underAny(path, base) {
			t.Errorf("%s is in no layer", path)
			continue
		}
		if path == evalCore {
			layer = "internal/data"
		}
		allowed := slices.Concat(base, layers[layer], []string{layer})
		hasModel := slices.Contains(allowed, "model") || under(layer, "model")
		if hasModel {
			allowed = append(allowed, "internal/data", "internal/basket", "internal/kernel",
				"internal/tiles")
		}
		if slices.Contains(allowed, "privacy") {
			allowed = append(allowed, "internal/secagg")
		}
		if layer == "proto" {
			allowed = []string{layer}
		}
		denied := unreachable[layer]
		if !underAny(path, coordinatorUsers) {
			denied = slices.Concat(denied, []string{"internal/state", "internal/consolepages"})
		}
		for _, dependency := range p.Deps {
			reached, ours := strings.CutPrefix(dependency, module)
			if reached == evalCore && hasModel {
				continue
			}
			if ours && (!underAny(reached, allowed) || underAny(reached, denied)) {
				t.Errorf("%s reaches %s, which its layer may not", path, reached)
			}
		}
	}
}

func TestDataLayer(t *testing.T) {
	for _, p := range listPackages(t) {
		path, tree := strings.TrimPrefix(p.ImportPath, module), ""
		for name := range highestData {
			if under(path, name) && len(name) > len(tree) {
				tree = name
			}
		}
		highest := slices.Index(dataPackages, path)
		if highest < 0 {
			highest = slices.Index(dataPackages, highestData[tree])
		}
		if highest < 0 {
			continue
		}
		for _, above := range dataPackages[highest+1:] {
			if slices.Contains(p.Deps, module+above) {
				t.Errorf("%s reaches %s, which is above %s", path, above, dataPackages[highest])
			}
		}
	}
}

// topFolders lists the top folders of the product, lowest first.
var topFolders = []string{"proto", "internal", "privacy", "model", "fedavg", "coordinator", "node",
	"simulate", "cmd"}

// Package internal holds code both below and above the public libraries. No other folder imports
// one that is above it.
func TestOnlyThreeImportsPointUpwards(t *testing.T) {
	allowed := []string{"internal privacy", "internal model", "internal fedavg"}
	for _, p := range listPackages(t) {
		from, _, _ := strings.Cut(strings.TrimPrefix(p.ImportPath, module), "/")
		rank := slices.Index(topFolders, from)
		for _, full := range p.Imports {
			imported, ours := strings.CutPrefix(full, module)
			to, _, _ := strings.Cut(imported, "/")
			upwards := ours && rank >= 0 && slices.Index(topFolders, to) > rank
			if upwards && !slices.Contains(allowed, from+" "+to) {
				t.Errorf("%s imports %s, which is in a higher folder", p.ImportPath, imported)
			}
		}
	}
}

// The examples and libchoir import only public packages, so that programs outside the module can do
// the same. Command groups do not import each other; they share code through other packages.
func TestDirectImports(t *testing.T) {
	const commands = "cmd/choir/internal/commands"
	for _, p := range listPackages(t) {
		path := strings.TrimPrefix(p.ImportPath, module)
		for _, full := range p.Imports {
			imported, ours := strings.CutPrefix(full, module)
			switch {
			case !ours:
			case under(path, "examples") && slices.Contains(strings.Split(imported, "/"), "internal"),
				path == "cmd/libchoir" && imported != "node/mobile":
				t.Errorf("%s imports %s, which is not meant for other programs", path, imported)
			case imported == "model/data" && !under(path, "examples") &&
				!slices.Contains(wrapperUsers, path):
				t.Errorf("%s imports model/data; import the packages in internal/data", path)
			case path == commands+"/modelcmd" && imported == commands+"/jobcmd": // a push submits a job
			case under(path, "cmd/choir/internal") && under(imported, commands):
				t.Errorf("%s imports the commands of %s", path, imported)
			}
		}
	}
}

func TestThirdPartiesAreContained(t *testing.T) {
	for _, p := range listPackages(t) {
		path := strings.TrimPrefix(p.ImportPath, module)
		matches := func(pattern string) bool {
			tree, whole := strings.CutSuffix(pattern, "/...")
			return path == tree || whole && under(path, tree)
		}
		for _, imported := range p.Imports {
			for third, patterns := range contained {
				if under(imported, third) && !slices.ContainsFunc(patterns, matches) {
					t.Errorf("%s imports %s, which stays in %v", path, imported, patterns)
				}
			}
		}
	}
}

// layerOf returns the longest name in layers that matches a package path.
func layerOf(path string) (layer string, known bool) {
	for name := range layers {
		if under(path, name) && len(name) > len(layer) {
			layer = name
		}
	}
	return layer, layer != ""
}

// under reports whether path equals tree or is a subdirectory of it.
func under(path, tree string) bool { return path == tree || strings.HasPrefix(path, tree+"/") }

func underAny(path string, trees []string) bool {
	return slices.ContainsFunc(trees, func(tree string) bool { return under(path, tree) })
}
