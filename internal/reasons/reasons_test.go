package reasons

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/present/advice"
)

// declared returns the codes that have a text, keyed by the names of their constants.
func declared(t *testing.T) map[string]Code {
	file, err := parser.ParseFile(token.NewFileSet(), "codes.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]Code{}
	for node := range ast.Preorder(file) {
		if spec, ok := node.(*ast.ValueSpec); ok {
			value, _ := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
			all[spec.Names[0].Name] = Code(value)
		}
	}
	maps.DeleteFunc(all, func(_ string, c Code) bool {
		return c == UnknownField || c == NumbersLarger || c == NumbersSmaller
	})
	return all
}

func arity(c Code) int { return strings.Count(cmp.Or(frozen[c], texts[c]), "%s") }

func sample(c Code) *Reason { return New(c, slices.Repeat([]any{7}, arity(c))...) }

func TestEveryCodeRenders(t *testing.T) {
	seen := map[Code]bool{}
	for name, c := range declared(t) {
		for _, text := range []string{sample(c).String(), sample(c).Sentence()} {
			if text == "" || strings.Contains(text, "%") {
				t.Errorf("%s renders as %q", name, text)
			}
		}
		if seen[c] {
			t.Errorf("%s has the value of another code", name)
		}
		seen[c] = true
	}
}

// A call with too few or too many arguments would render as an empty message. Reasons that are
// replayed from the log must have frozen sentences.
func TestCallsFitTheirCodes(t *testing.T) {
	codes, files, checked := declared(t), token.NewFileSet(), map[Code]bool{}
	for _, dir := range []string{"coordinator", "internal/state", "coordinator/internal/*",
		"node", "node/internal/*", "internal/eval/baseline",
		"internal/eval/releasegate", "internal/eval/scorecard", "internal/eval/stopping"} {
		paths, _ := filepath.Glob("../../" + dir + "/*.go")
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for node := range ast.Preorder(file) {
				call, ok := node.(*ast.CallExpr)
				if !ok {
					continue
				}
				code, args := codeIn(call, codes)
				if code == "" {
					continue
				}
				checked[code] = true
				if args != arity(code) {
					t.Errorf("%s: %d arguments, want %d", files.Position(call.Pos()), args,
						arity(code))
				}
				if dir == "internal/state" && frozen[code] == "" {
					t.Errorf("%s: %s has no frozen sentence", files.Position(call.Pos()), code)
				}
			}
		}
	}
	for name, code := range codes {
		if arity(code) > 0 && !checked[code] {
			t.Errorf("found no call that makes %s", name)
		}
	}
}

// codeIn returns the code of a call that makes a reason, and the number of its arguments.
func codeIn(call *ast.CallExpr, codes map[string]Code) (Code, int) {
	implied := 0
	switch f := call.Fun.(type) {
	case *ast.SelectorExpr:
		if f.Sel.Name == "Is" || f.Sel.Name == "Has" {
			return "", 0
		}
	case *ast.Ident:
		if f.Name != "holdReason" {
			return "", 0
		}
		implied = 2 // the release's version and model
	}
	for i, arg := range call.Args {
		if s, ok := arg.(*ast.SelectorExpr); ok && fmt.Sprint(s.X) == "reasons" {
			return codes[s.Sel.Name], implied + len(call.Args) - i - 1
		}
	}
	return "", 0
}

func TestFrozenSentencesStay(t *testing.T) {
	const want = "252debe5d85a5d8b"
	sum := sha256.Sum256(fmt.Append(nil, frozen, prefixes, phrases, RunIsDue, TrialLost))
	if got := fmt.Sprintf("%x", sum[:8]); got != want {
		t.Errorf("digest %s, want %s: update it only for a sentence that you have added", got, want)
	}
}

func TestSentencesOfOlderVersionsDecode(t *testing.T) {
	for sentence, want := range map[string]Code{
		"it fetches the encoder":                                            FetchesEncoder,
		"it is still encoding its texts":                                    EncodesTexts,
		"it has seen a fork of the audit log":                               SawFork,
		"on hold: release 2 of toy is a canary; promote it or roll it back": OnHold,
		"the release before stays: AUC 0.8, the new model has 0.7":          NotReleased,
		"waits for an officer's approval: choir job approve j":              AwaitsApproval,
		"round 1 abandoned after 3 attempts: a declined: it has no table t": NoTable,
	} {
		if r := Decode(sentence); !r.Has(want) || r.Has(PolicyCohort) ||
			r.Sentence() != sentence || r.String() != cmp.Or(texts[r.Code], sentence) {
			t.Errorf("%q decodes as %#v, want %s", sentence, r, want)
		}
	}
	if r := Decode("its run failed: on hold"); r.Is(OnHold) || Decode("") != nil {
		t.Error("a prefix matches inside a sentence, or an empty sentence is a reason")
	}
}

// The log stores frozen sentences, so rewording a code's message must not change them.
func TestRewordingChangesNoSentence(t *testing.T) {
	parsed := slices.Concat(slices.Collect(maps.Keys(prefixes)), slices.Collect(maps.Keys(phrases)),
		[]Code{FetchesEncoder, EncodesTexts, SawFork, DoesWorse, RoundAbandoned})
	before, present := map[Code]string{}, texts
	t.Cleanup(func() { texts = present })
	reworded := map[Code]string{}
	for _, c := range declared(t) {
		before[c], reworded[c] = sample(c).Sentence(), "other words"+strings.Repeat(" %s", arity(c))
	}
	texts = reworded
	for c := range frozen {
		if r := sample(c); r.Sentence() != before[c] || !strings.HasPrefix(r.String(), "other") {
			t.Errorf("%s is sent as %q, and shown as %q", c, r.Sentence(), r)
		}
	}
	for _, c := range parsed {
		if sentence := sample(c).Sentence(); frozen[c] != "" && !Decode(sentence).Is(c) {
			t.Errorf("%q is not recognised as %s", sentence, c)
		}
	}
}

// A reason's commands survive nesting, get the reader's flags, and are absent from its cause.
func TestCommandsAreData(t *testing.T) {
	stop := Advise("it is stuck", "; run ", advice.Choir("job stop JOB", "j"))
	r := Join(New(AwaitsNodes, stop), New(AwaitsApproval, "", "j"))
	want := "waits for nodes: it is stuck; run choir job stop j --context OPERATOR_CONTEXT; " +
		"waits for an officer's approval: choir job approve j --context olga"
	if got := r.Advice().In(advice.Context{Role: "officer", Dir: "olga"}); got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if got := r.Cause(); got != "waits for nodes: it is stuck; waits for an officer's approval" {
		t.Errorf("the cause is %q", got)
	}
	stop.Text = "other words"
	if got := stop.String(); got != stop.Text {
		t.Errorf("arguments that differ from the text are shown: %s", got)
	}
	for name, c := range declared(t) {
		if cause := sample(c).Cause(); regexp.MustCompile(`(run|with|:) choir `).MatchString(cause) {
			t.Errorf("%s has a command in its text: %s", name, cause)
		}
	}
}

func TestNestedReasons(t *testing.T) {
	r := New(RunFailed, Join(nil, Plain("on hold"), New(Declined, "a", New(NoTable, "t"))))
	const shown = "the run failed: on hold; a declined: the node has no table t"
	if got := r.String(); got != shown {
		t.Errorf("shown as %q, want %q", got, shown)
	}
	const sent = "its run failed: on hold; a declined: it has no table t"
	if got := r.Sentence(); got != sent {
		t.Errorf("sent as %q, want %q", got, sent)
	}
	if !r.Has(NoTable) || r.Is(NoTable) || r.Has(OnHold) || Join(nil, nil) != nil {
		t.Error("codes are not found by the reason's structure alone")
	}
	if err := New(UnknownPath, "/x").Err(); !errors.Is(err, UnknownPath) {
		t.Errorf("%v lacks its code", err)
	}
}

func TestUnknownReasonsShowTheirSentence(t *testing.T) {
	for _, r := range []*Reason{
		{Code: "NEWER"},
		{Code: NoTable},
		{Code: list},
		{Code: OnHold, Args: []*Reason{{Code: "NEWER"}}},
	} {
		r.Text = "as sent"
		if r.String() != r.Text || r.Sentence() != r.Text {
			t.Errorf("%s is shown as %q", r.Code, r)
		}
	}
}

func TestShortenDropsTheArguments(t *testing.T) {
	r := New(NoTable, "äöü-secret").Shorten(22)
	if r.String() != "it has no table ä…" || !r.Is(NoTable) || r.Args != nil {
		t.Errorf("%#v", r)
	}
}
