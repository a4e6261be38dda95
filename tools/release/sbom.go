package main

import (
	"encoding/json"
	"io"
	"path/filepath"
	"strings"
	"time"
)

// bom is a software bill of materials in CycloneDX 1.6 format (ECMA-424).
type bom struct {
	Format       string       `json:"bomFormat"`
	Spec         string       `json:"specVersion"`
	Version      int          `json:"version"`
	Metadata     metadata     `json:"metadata"`
	Components   []component  `json:"components"`
	Dependencies []dependency `json:"dependencies"`
}

type metadata struct {
	Timestamp string    `json:"timestamp"`
	Component component `json:"component"`
}

type component struct {
	Type    string `json:"type"`
	Ref     string `json:"bom-ref"`
	Name    string `json:"name"`
	Version string `json:"version"`
	PURL    string `json:"purl"`
	Hashes  []hash `json:"hashes,omitempty"`
}

type hash struct {
	Alg     string `json:"alg"`
	Content string `json:"content"`
}

type dependency struct {
	Ref       string   `json:"ref"`
	DependsOn []string `json:"dependsOn"`
}

// writeSBOM writes a software bill of materials for a binary to the file
// choir_VERSION_PLATFORM.cdx.json. It lists the modules in the binary's Go build information.
func writeSBOM(out string, id releaseVersion, b binary) error {
	sum, err := fileSHA256(b.path)
	if err != nil {
		return err
	}
	program := componentOf("application", b.info.Main.Path, id.version)
	program.Name, program.Hashes = "choir", []hash{{"SHA-256", sum}}
	list := bom{Format: "CycloneDX", Spec: "1.6", Version: 1,
		Metadata: metadata{id.time.Format(time.RFC3339), program}}
	list.Components = append(list.Components,
		componentOf("library", "stdlib", strings.TrimPrefix(b.info.GoVersion, "go")))
	for _, m := range b.info.Deps {
		list.Components = append(list.Components, componentOf("library", m.Path, m.Version))
	}
	uses := dependency{Ref: program.Ref}
	for _, c := range list.Components {
		uses.DependsOn = append(uses.DependsOn, c.Ref)
	}
	list.Dependencies = []dependency{uses}
	return create(filepath.Join(out, "choir_"+id.name()+"_"+b.platform()+".cdx.json"),
		func(w io.Writer) error {
			e := json.NewEncoder(w)
			e.SetIndent("", "  ")
			return e.Encode(list)
		})
}

func componentOf(kind, path, version string) component {
	url := "pkg:golang/" + path + "@" + strings.ReplaceAll(version, "+", "%2B")
	return component{Type: kind, Ref: url, Name: path, Version: version, PURL: url}
}
