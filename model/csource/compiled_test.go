package csource

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/predict"
)

const (
	strict   = "-std=c99 -pedantic -Wall -Wextra -Wshadow -Wvla -Werror "
	cortexM3 = "arm-none-eabi-gcc " + strict + "-mcpu=cortex-m3 -mthumb -Os -ffreestanding -nostdlib "
)

// folder is the directory that holds the files of one test.
type folder struct {
	*testing.T
	dir string
}

func newFolder(t *testing.T) folder {
	return folder{t, t.TempDir()}
}

func (f folder) write(name string, text []byte) {
	if err := os.WriteFile(filepath.Join(f.dir, name), text, 0o600); err != nil {
		f.Fatal(err)
	}
}

func (f folder) run(command string) string {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), 5*time.Minute)
	defer cancel()
	words := strings.Fields(command)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Dir = f.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		f.Fatalf("%s: %v\n%.4000s", command, err, out)
	}
	return string(out)
}

// filesOf reads the model files that match a glob pattern.
func filesOf(t *testing.T, pattern string) map[string]*model.Model {
	all := map[string]*model.Model{}
	for _, path := range must(filepath.Glob(pattern)) {
		all[identifier("file", filepath.Base(path))] = must(model.Decode(must(os.ReadFile(path))))
	}
	if pattern != "" && len(all) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	return all
}

// rawValue returns a random value for package predict, and the same value as C source. One value in
// six is missing, unknown or out of range.
func rawValue(m *model.Model, f field, rng *rand.Rand) (value any, c string) {
	x, odd := draw(f.Column, rng), rng.IntN(18)
	switch {
	case odd == 0 && f.isText() && rng.IntN(2) == 0:
		return "", `""`
	case odd == 0:
		return nil, ""
	case f.isText():
		text := fmt.Sprint("nöne", x)
		if odd > 2 && !f.Hashed {
			text = f.Categories[int(x-f.Min)]
		}
		if odd > 6 && f.Hashed {
			forms := []string{"%v.0", "-%v.00", "%v.01", "%v.", "a%v.0", "%v,0", "%v,000",
				"%v.000", "-%v.000", "123%v,000",
				"à \u00a0%v\u3000b"}
			text = fmt.Sprintf(forms[rng.IntN(len(forms))], x)
		}
		if len(text) > 4000 || strings.Contains(text, "\x00") { // cannot be written as a C string
			text = "nul"
		}
		for _, b := range []byte(text) {
			c += fmt.Sprintf(`\%03o`, b)
		}
		return text, `"` + c + `"`
	case f.Kind == schemas.Boolean:
		return x == 1, fmt.Sprint(x)
	case odd == 1:
		x = f.Max*7 + 2
	case odd == 2:
		x = f.Min - 1e3
	case odd < 6 && schemas.PiecesOf(m.Statistics, f.index) != nil: // exactly on a bin edge
		p := schemas.PiecesOf(m.Statistics, f.index)
		x = p.Origin + float64(p.Edges[rng.IntN(len(p.Edges))])
	}
	return x, fmt.Sprintf("%x", x)
}

// trial holds an input row and the result of package predict for it: a status code, followed by the
// numbers of the prediction.
type trial struct {
	model  string
	values map[string]any
	want   []float64
}

// expected returns the status and numbers that the C code must print for a row. If a row has
// several errors, package predict reports the first, whereas the C code gives priority to a missing
// value. lacking is true if the row has such a missing value.
func expected(t *testing.T, r *predict.Release, values map[string]any, lacking bool) []float64 {
	answer, err := r.Predict(values, predict.Options{})
	switch {
	case err == nil:
	case lacking:
		return []float64{1}
	case strings.Contains(err.Error(), "is outside"), strings.Contains(err.Error(), "is not one of"):
		return []float64{2}
	default:
		t.Fatal(err)
	}
	want := []float64{0, float64(len(answer.Warnings))}
	for _, output := range answer.Outputs {
		want = append(want, output.Numbers...)
		for _, alert := range output.Flags {
			want = append(want, map[bool]float64{true: 1}[alert])
		}
		for _, label := range output.Texts {
			name, _, _ := strings.Cut(label, "\x00")
			want = append(want, float64(slices.Index(r.Labels, label)), checksum(name))
		}
	}
	return want
}

func checksum(text string) (sum float64) {
	for i, b := range []byte(text) {
		sum += float64((i + 1) * int(b))
	}
	return sum
}

// reporter returns the source of a C function that makes a prediction and prints it in the form
// that expected returns.
func reporter(m *model.Model) string {
	outputs := "put(a.probability);"
	switch {
	case m.Schema.LabelColumn().Kind == schemas.Category:
		outputs = fmt.Sprintf("put(a.label); put(checksum($label(a.label)));\n"+
			"for (int i = 0; i < %d; i++) put(a.probabilities[i]);", m.Schema.Classes())
	case m.Network.HasWindow():
		outputs = "put(a.value); put(a.window[0]); put(a.window[1]);"
	case m.Schema.LabelColumn().Kind == schemas.Numeric:
		outputs = "put(a.value);"
	case m.Alert > 0:
		outputs += "put(a.alert);"
	}
	return "static void $report(const $input *in) {\n$answer a; int status = $predict(in, &a);\n" +
		"put(status);\nif (status == $ok) {\nput(a.warnings);\n" + outputs + "\n}\nprint(\"\\n\");\n}\n"
}

// writeProgram writes the C source of the models and a main.c that prints one line per trial.
func writeProgram(f folder, all map[string]*model.Model) (sources string, trials []trial) {
	var text, calls strings.Builder
	text.Write(must(os.ReadFile("testdata/main.c")))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		m, prefix, rng := all[name], "m_"+name, rand.New(rand.NewPCG(3, 4))
		files, release := must(Generate(m, prefix)), must(predict.Load(must(m.Encode())))
		f.write(name+".c", files.Source)
		f.write(name+".h", files.Header)
		code := fmt.Sprintf("#include \"%s.h\"\n%sstatic void $rows(void) {\n$input in;\n", name,
			reporter(m))
		for range 60 {
			values, lacking := map[string]any{}, false
			code += "$clear(&in);\n"
			for _, field := range fieldsOf(m.Schema) {
				var c string
				if values[field.Name], c = rawValue(m, field, rng); c != "" {
					code += fmt.Sprintf("in.%s = %s;\n", field.member, c)
				}
				lacking = lacking || field.Required && (c == "" || c == `""`)
			}
			code += "$report(&in);\n"
			trials = append(trials, trial{name, values, expected(f.T, release, values, lacking)})
		}
		text.Write(withPrefix(code+"}\n", prefix))
		fmt.Fprintf(&calls, "%s_rows();\n", prefix)
		sources += " " + name + ".c"
	}
	f.write("main.c", fmt.Appendf(nil, "%svoid all_rows(void) {\n%s}\n", &text, &calls))
	return sources, trials
}

// compare checks that the output matches the trials within 1e-5. The tolerance is relative for
// numbers above 1 and absolute otherwise.
func compare(t *testing.T, out string, trials []trial) {
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if len(lines) != len(trials) {
		t.Fatalf("%d lines for %d rows: %.300s", len(lines), len(trials), out)
	}
	worst, predicted, statuses := 0.0, map[string]int{}, map[float64]int{}
	for i, trial := range trials {
		var got []float64
		for word := range strings.FieldsSeq(lines[i]) {
			got = append(got, math.Float64frombits(must(strconv.ParseUint(word, 16, 64))))
		}
		if !slices.EqualFunc(got, trial.want, func(a, b float64) bool {
			apart := math.Abs(a-b) / max(1, math.Abs(b))
			worst = max(worst, apart)
			return apart <= 1e-5
		}) {
			t.Errorf("%s: got %v, want %v for %.300s", trial.model, got, trial.want,
				fmt.Sprint(trial.values))
		}
		statuses[got[0]]++
		predicted[trial.model] += min(len(got)-1, 1)
	}
	for name, n := range predicted {
		if n < 10 {
			t.Errorf("%s answered only %d rows", name, n)
		}
	}
	t.Logf("%d models, rows by status %v, largest difference %.2g", len(predicted), statuses, worst)
}

func TestCompiledAnswersAsPredict(t *testing.T) {
	tier.Microcontroller.Require(t)
	f, all := newFolder(t), models(t)
	maps.Copy(all, filesOf(t, tier.Input(t, "PURCHASE")))
	maps.Copy(all, filesOf(t, tier.Setting("RELEASES")))
	sources, trials := writeProgram(f, all)
	t.Run("host", func(t *testing.T) {
		f := folder{t, f.dir}
		f.run("gcc " + strict + "-c main.c -o host.o")
		f.run("gcc " + strict + "-fsanitize=address,undefined -fno-sanitize-recover=all -o host host.o" +
			sources)
		compare(t, f.run("env ASAN_OPTIONS=detect_leaks=0 ./host"), trials)
	})
	t.Run("Cortex-M3", func(t *testing.T) {
		f := folder{t, f.dir}
		f.run(cortexM3 + "-O0 -c main.c -o board.o")
		f.run(cortexM3 + "-e start -Wl,--section-start=.vectors=0 -o board board.o" + sources + " -lgcc")
		f.run("qemu-system-arm -M mps2-an385 -nic none -display none -kernel board " +
			"-chardev file,id=out,path=answers -semihosting-config enable=on,chardev=out")
		compare(t, string(must(os.ReadFile(filepath.Join(f.dir, "answers")))), trials)
	})
}

// The flash size includes the model, its feature encoding, and the compiler's floating-point
// routines.
func TestCompiledPurchaseFitsFlash(t *testing.T) {
	tier.Microcontroller.Require(t)
	f := newFolder(t)
	for _, m := range filesOf(t, tier.Input(t, "PURCHASE")) {
		f.write("model.c", must(Generate(m, "m")).Source)
		f.run(cortexM3 + "-fstack-usage -c model.c")
		f.run(cortexM3 + "-e m_predict -o model model.o -lgcc")
		flash, _ := f.sizes("model")
		_, variables := f.sizes("model.o") // measure the object file, because the linker adds padding
		_, frame, _ := strings.Cut(f.run("cat model.su"), "m_predict")
		t.Logf("%s: %d bytes of flash; %s of stack in predict", m.Variant, flash,
			strings.Fields(frame)[0])
		if flash > 16000 || variables > 0 {
			t.Errorf("%s: %d bytes of flash and %d of variables, want at most 16000 and 0", m.Variant,
				flash, variables)
		}
	}
}

func (f folder) sizes(file string) (flash, variables int) {
	var text, initialised, zeros int
	_, row, _ := strings.Cut(f.run("arm-none-eabi-size "+file), "\n")
	must(fmt.Sscan(row, &text, &initialised, &zeros))
	return text + initialised, initialised + zeros
}
