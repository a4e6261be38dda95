package importer

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"choir.example/model/internal/onnxfile"
)

// nodeName returns the name that identifies a node in error messages.
func nodeName(n *onnxfile.Node) string { return cmp.Or(n.Name, n.Outputs[0]) }

var (
	parameterName = regexp.MustCompile(`^(.+)\.(?:weight|bias)\w*$`)
	// PyTorch's dynamo exporter gives each node a list of the modules that enclose it, ending with
	// the node itself. innermostScope matches the second-to-last entry, which is the innermost
	// module.
	innermostScope   = regexp.MustCompile(`'([^']+)', '[^']*'\]$`)
	invalidNameChars = regexp.MustCompile(`[^a-z0-9._-]+`)
)

// module returns the name of the PyTorch module that the node came from, such as features.3.conv.0,
// or "" if it is unknown.
func (c *call) module() string {
	for _, input := range c.Inputs {
		if m := parameterName.FindStringSubmatch(input); m != nil {
			return m[1]
		}
	}
	if m := innermostScope.FindStringSubmatch(c.Metadata["pkg.torch.onnx.name_scopes"]); m != nil {
		return m[1]
	}
	return modulePath(c.Name)
}

// modulePath extracts the module name from a node name written by PyTorch's older exporter. For
// example, /layer1/layer1.0/conv1/Conv gives layer1.0.conv1.
func modulePath(node string) string {
	parts := strings.Split(node, "/")
	var path []string
	for i, part := range parts[:len(parts)-1] {
		if part != "" && (i+2 == len(parts) || !strings.HasPrefix(parts[i+1], part+".")) {
			path = append(path, part)
		}
	}
	return strings.Join(path, ".")
}

// assignNames gives every layer a unique name that is valid in package nn.
func assignNames(layers []*layer) {
	// Names are truncated to this length, which leaves space for a suffix such as "-2".
	const longest = 34
	taken, next := map[string]bool{"input": true}, map[string]int{}
	for i, l := range layers {
		base := strings.TrimLeft(invalidNameChars.ReplaceAllString(strings.ToLower(l.Name), "_"), "._-")
		base = cmp.Or(base[:min(len(base), longest)], fmt.Sprint(l.Kind, i+1))
		for l.Name = base; taken[l.Name]; next[base]++ {
			l.Name = fmt.Sprint(base, "-", next[base]+2)
		}
		taken[l.Name] = true
	}
}
