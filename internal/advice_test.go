package internal_test

import (
	"encoding/json"
	"testing"

	"choir.example/internal/present/advice"
)

func TestCommandsGetTheReadersContext(t *testing.T) {
	olga := advice.Context{Role: "officer", Dir: "/home/o/my context"}
	shop := advice.Context{Config: "n1.yaml"}
	for _, c := range []struct {
		text   advice.Text
		reader advice.Context
		want   string
	}{
		{advice.Choir("job approve JOB", "j"), advice.Context{}, "job approve j"},
		{advice.Choir("job approve JOB", "j"), olga,
			`job approve j --context "/home/o/my context"`},
		{advice.Choir("job approve JOB", "j"), advice.Context{Role: "operator", Dir: "ada"},
			"job approve j --context OFFICER_CONTEXT"},
		{advice.Choir("job stop JOB", ""), olga, "job stop JOB --context OPERATOR_CONTEXT"},
		{advice.Choir("audit report"), advice.Context{Role: "auditor", Dir: "a"},
			"audit report --context a"},
		{advice.Choir("data repair"), olga, "data repair"},
		{advice.Choir("job stop JOB", "j"), shop, "job stop j"},
		{advice.Choir("data schema --table TABLE > FILE", "it's $1"), shop,
			`data schema --table 'it'\''s $1' --config n1.yaml > FILE`},
	} {
		if got := c.text.In(c.reader); got != "choir "+c.want {
			t.Errorf("%s, want choir %s", got, c.want)
		}
	}
}

func TestPagesMarkOnlyCommandsAndPlaceholders(t *testing.T) {
	sent := advice.New("<b> choir job list; run ",
		advice.Choir("data delete ID --table TABLE", "", "A; <i>"))
	var received advice.Text
	encoded, err := json.Marshal(sent)
	if err == nil {
		err = json.Unmarshal(encoded, &received)
	}
	steps := received.Split("; ")
	if err != nil || len(steps) != 2 {
		t.Fatalf("%q, %v", steps, err)
	}
	got := string(advice.Context{Node: "<n>"}.Fill([]byte(advice.Join(steps, "|").HTML())))
	want := `&lt;b&gt; choir job list|run <code class="command">choir data delete <var>ID</var> ` +
		`--table &#34;A; &lt;i&gt;&#34; --node &#34;&lt;n&gt;&#34;</code>`
	if got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
