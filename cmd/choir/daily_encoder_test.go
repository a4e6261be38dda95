package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/testutil/tier"
	"choir.example/internal/textencoder/encodertest"
	"choir.example/node/store"
)

// A recurring private job with an encoder requires public texts. Given those, each daily run trains
// on the newly imported texts.
func TestDailyPrivateJobWithAnEncoder(t *testing.T) {
	tier.Long.Require(t)
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		t.Setenv(name, t.TempDir())
	}
	synctest.Test(t, func(t *testing.T) {
		d := &daily{life: newLife(t, 1), private: true}
		defer d.end()
		if fault := faultOf(d.runWithEncoder); fault != nil {
			t.Fatalf("%s\n%s", fault.text, strings.Join(d.story, "\n"))
		}
	})
}

// keyedQuestions returns a file of 200 questions, whose keys begin with prefix.
func keyedQuestions(prefix string) string {
	var file strings.Builder
	file.WriteString("id,question,intent\n")
	for i := range 100 {
		fmt.Fprintf(&file, "%[1]sa%[2]d,my card is lost,card\n%[1]sb%[2]d,parcel late,delivery\n",
			prefix, i)
	}
	return file.String()
}

func (d *daily) runWithEncoder() {
	d.must(os.CopyFS(d.path("tiny"), encodertest.Folder(1)))
	d.write("public.csv", "%s", keyedQuestions("public"))
	d.write("schema.yaml", `{name: asks, unit: question, label: intent, columns: [
  {name: id, key: true}, {name: question, kind: text, encoder: tiny},
  {name: intent, kind: category, categories: [card, delivery], required: true}]}`)
	d.found()

	const job = "name: daily\nschema: schema.yaml\nevery: 24h\nwindow: 1d\n" +
		"rounds: 4\nprivacy: {protect: example, epsilon: 8}\n"
	d.write("job.yaml", job)
	_, messages, ok := d.command("job submit ./job.yaml")
	if ok || !strings.Contains(messages, "set validation to a file of public rows") {
		d.failf(ruleWorks, "without public texts, job submit says: %s", messages)
	}
	for day := range 2 {
		for _, s := range d.shops {
			d.switchOn(s)
			_, err := s.node.Store().Import(d.t.Context(),
				strings.NewReader(keyedQuestions(fmt.Sprint(s.name, day))),
				store.Source{Name: fmt.Sprint(day, ".csv")})
			d.must(err)
		}
		if day == 0 {
			d.write("job.yaml", job+"validation: public.csv\n")
			d.choir("job submit ./job.yaml")
		}
		d.awaitRest(day)
		shown := d.choir("job show daily")
		if !strings.Contains(shown, fmt.Sprintf("resting, last trained in round %d ", 4*(day+1))) ||
			!strings.Contains(shown, "published as release") {
			d.failf(ruleWorks, "day %d: %s", day, shown)
		}
		for _, s := range d.shops {
			s.stop()
			s.node = nil
		}
		d.night(day)
	}
}
