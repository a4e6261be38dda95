//go:build linux

package live_test

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"choir.example/internal/testutil/program"
	"choir.example/internal/testutil/tier"
)

const supportExample = "../examples/shop/support"

// helpDesk is a copy of the support example with a running federation.
type helpDesk struct {
	t        *testing.T
	dir, url string
	up       *process
}

func TestSupportExample(t *testing.T) {
	tier.Guides.Require(t)
	t.Parallel()
	d := startHelpDesk(t)

	// The node retrains, personalises and quantises the model, and has never seen these questions.
	intents, questions := d.questions("test.csv")
	kept, correct := 0, 0
	for i, reply := range d.ask(questions...) {
		if !strings.HasPrefix(reply, "[handover]") {
			kept++
		}
		if strings.HasPrefix(reply, "["+intents[i]+"]") {
			correct++
		}
	}
	if n := len(questions); kept < n*85/100 || correct < n/2 {
		t.Errorf("of %d questions, %d are answered, %d correctly", n, kept, correct)
	}

	// Every intent has a reply in both languages, for each state of an order.
	shipped := read(t, filepath.Join(d.dir, "order.json"))
	_, questions = d.questions("sample.csv")
	for _, order := range []string{strings.NewReplacer("shipped", "open", "2026-03-02", "",
		`""`, `"2026-03-09"`).Replace(shipped), shipped} {
		write(t, filepath.Join(d.dir, "order.json"), order)
		distinct := map[string]bool{}
		for _, reply := range d.ask(questions...) {
			if strings.Contains(reply, "A-1042") {
				distinct[reply] = true
			}
		}
		if len(distinct) != 8*2 {
			t.Errorf("want replies for 8 intents in 2 languages: %v", distinct)
		}
	}
	d.expect("What is my tracking number?", "Its DHL tracking number is JD0146.")
	d.expect("可以开发票吗？", "订单 A-1042 的发票（€59.90）")

	_, questions = d.questions("unknown.csv")
	if _, reasons := d.support(questions...); !strings.Contains(reasons, "the model is unsure") {
		t.Errorf("no unknown question is handed over: %s", reasons)
	}

	// An incomplete order and a stopped node also lead to a person.
	write(t, filepath.Join(d.dir, "order.json"), "{}")
	d.expect("可以开发票吗？", "[handover] 正在为您转接人工客服。")
	write(t, filepath.Join(d.dir, "order.json"), shipped)
	d.up.stop(t)
	d.expect("What is my tracking number?", "[handover] I am passing")
}

// startHelpDesk runs the README's choir try, and serves its job with the suggested threshold.
func startHelpDesk(t *testing.T) *helpDesk {
	trackSources(t)
	program.TrackSources(t, supportExample)
	d := &helpDesk{t: t, dir: t.TempDir()}
	for _, name := range []string{"sample.csv", "order.json"} {
		write(t, filepath.Join(d.dir, name), read(t, filepath.Join(supportExample, name)))
	}
	built, err := exec.Command("go", "build", "-o", d.dir, supportExample).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, built)
	}
	readme := read(t, filepath.Join(supportExample, "README.md"))
	args := strings.Fields(regexp.MustCompile(`(?m)^choir try .*`).FindString(readme))
	args[0] = choir
	c := chain{t, filepath.Join(d.dir, "desk")}
	env := []string{"HOME=" + d.dir}
	out, errs, _ := run(d.dir, env, "", append(args, "-o", "json")...)
	var result struct{ Unsure struct{ Threshold float64 } }
	if err := json.Unmarshal([]byte(out), &result); err != nil {
		t.Fatalf("%v: %s", err, errs)
	}
	setting := fmt.Sprint("unsure: ", result.Unsure.Threshold)
	if !strings.Contains(read(t, filepath.Join(c.dir, "report.html")), setting) {
		t.Fatalf("the report does not suggest %s", setting)
	}
	job := filepath.Join(c.dir, "job.yaml")
	write(t, job, read(t, job)+setting+"\n")
	d.up = c.start(choir)
	var summary upSummary
	eventually(t, tier.Timeout, "the summary", func() error {
		text, _ := os.ReadFile(filepath.Join(c.dir, "summary"))
		return json.Unmarshal(text, &summary)
	})
	d.url = summary.Nodes[0].URL
	return d
}

// questions returns the last two columns of one of the example's files.
func (d *helpDesk) questions(file string) (intents, texts []string) {
	text := read(d.t, filepath.Join(supportExample, file))
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil {
		d.t.Fatal(err)
	}
	for _, row := range rows[1:] {
		intents, texts = append(intents, row[len(row)-2]), append(texts, row[len(row)-1])
	}
	return intents, texts
}

// support runs the program, and returns its replies and its reasons for handing over.
func (d *helpDesk) support(questions ...string) (replies []string, reasons string) {
	d.t.Helper()
	out, errs, code := run(d.dir, nil, strings.Join(questions, "\n"),
		filepath.Join(d.dir, "support"), "-node", d.url)
	if code != 0 || strings.Count(out, "\n") != len(questions) {
		d.t.Fatalf("exit %d after %d questions:\n%s%s", code, len(questions), out, errs)
	}
	return strings.Split(strings.TrimSpace(out), "\n"), errs
}

func (d *helpDesk) ask(questions ...string) []string {
	d.t.Helper()
	replies, _ := d.support(questions...)
	return replies
}

func (d *helpDesk) expect(question, want string) {
	d.t.Helper()
	if got := d.ask(question)[0]; !strings.Contains(got, want) {
		d.t.Errorf("%s: got %q, want %q", question, got, want)
	}
}
