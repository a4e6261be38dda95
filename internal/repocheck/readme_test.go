package repocheck

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// shellComment matches a comment that fills a line or follows a command.
var shellComment = regexp.MustCompile(`(^|\s)#.*`)

// The Chinese README has the same commands and quoted output as the English one, in the same order.
// Only comments may be translated.
func TestChineseReadmeHasSameCommands(t *testing.T) {
	var code [2][]string
	for i, name := range []string{"README.md", "README.zh-CN.md"} {
		code[i] = codeLines(string(regularFile(t, name)))
	}
	english, chinese := code[0], code[1]
	if !slices.Contains(english, "go test ./...") {
		t.Errorf("README.md lacks the test command: %q", english)
	}
	if !slices.Equal(english, chinese) {
		t.Errorf("README.md has:\n%s\n\nREADME.zh-CN.md has:\n%s", strings.Join(english, "\n"),
			strings.Join(chinese, "\n"))
	}
}

func TestCodeLinesIgnoreOnlyProseAndComments(t *testing.T) {
	english := codeLines("Run:\n```sh\nchoir up a#1 &  # start\nchoir status\n```\n")
	for code, same := range map[string]bool{
		"# 注释\nchoir up a#1 & # 启动\nchoir status\n":     true,
		"choir up a#2 &\nchoir status\n":                false,
		"choir up a#1\nchoir status\n":                  false,
		"choir up a#1 &\n":                              false,
		"choir status\nchoir up a#1 &\n":                false,
		"choir up a#1 &\nchoir status\nchoir console\n": false,
	} {
		if got := slices.Equal(english, codeLines("运行：\n```sh\n"+code+"```\n")); got != same {
			t.Errorf("%q equals the English commands: %v, want %v", code, got, same)
		}
	}
}

// codeLines returns the non-empty lines of a page's code blocks, without comments.
func codeLines(page string) (lines []string) {
	page = strings.ReplaceAll(page, "\r\n", "\n")
	for _, block := range fencedCode.FindAllString(page, -1) {
		for line := range strings.Lines(block) {
			if line = strings.TrimSpace(shellComment.ReplaceAllString(line, "")); line != "" {
				lines = append(lines, line)
			}
		}
	}
	return lines
}
