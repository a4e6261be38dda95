package advice

import (
	"encoding/json"
	"testing"
)

func TestCommandsGetTheReadersContext(t *testing.T) {
	olga := Context{Role: "officer", Dir: "/home/o/my context"}
	shop := Context{Config: "n1.yaml"}
	for _, c := range []struct {
		text   Text
		reader Context
		want   string
	}{
		{Choir("job approve JOB", "j"), Context{}, "job approve j"},
		{Choir("job approve JOB", "j"), olga, `job approve j --context "/home/o/my context"`},
		{Choir("job approve JOB", "j"), Context{Role: "operator", Dir: "ada"},
			"job approve j --context OFFICER_CONTEXT"},
		{Choir("job stop JOB", ""), olga, "job stop JOB --context OPERATOR_CONTEXT"},
		{Choir("audit report"), Context{Role: "auditor", Dir: "a"}, "audit report --context a"},
		{Choir("data repair"), olga, "data repair"},
		{Choir("job stop JOB", "j"), shop, "job stop j"},
		{Choir("data schema --table TABLE > FILE", "it's $1"), shop,
			`data schema --table 'it'\''s $1' --config n1.yaml > FILE`},
	} {
		if got := c.text.In(c.reader); got != "choir "+c.want {
			t.Errorf("%s, want choir %s", got, c.want)
		}
	}
}

func TestPagesMarkOnlyCommandsAndPlaceholders(t *testing.T) {
	sent := New("<b> choir job list; run ", Choir("data delete ID --table TABLE", "", "A; <i>"))
	var received Text
	encoded, err := json.Marshal(sent)
	if err == nil {
		err = json.Unmarshal(encoded, &received)
	}
	steps := received.Split("; ")
	if err != nil || len(steps) != 2 {
		t.Fatalf("%q, %v", steps, err)
	}
	got := string(Context{Node: "<n>"}.Fill([]byte(Join(steps, "|").HTML())))
	want := `&lt;b&gt; choir job list|run <code class="command">choir data delete <var>ID</var> ` +
		`--table &#34;A; &lt;i&gt;&#34; --node &#34;&lt;n&gt;&#34;</code>`
	if got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
