// Command protogen generates Go code from .proto files and needs only Go to be installed. It
// compiles the files itself instead of using protoc, and runs the plugin versions that the tools
// module pins.
//
//	protogen [-private] ROOT FILE...
//
// Each FILE is relative to ROOT, and the generated code is written next to it.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"go/format"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/protoutil"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/pluginpb"
)

func main() {
	private := flag.Bool("private", false, "do not register the generated types in protobuf's "+
		"global registries")
	flag.Parse()
	if flag.NArg() < 2 {
		fmt.Fprintln(os.Stderr, "usage: protogen [-private] ROOT FILE...")
		os.Exit(2)
	}
	root, names := flag.Arg(0), flag.Args()[1:]
	err := generate(context.Background(), root, names)
	for i := 0; *private && i < len(names) && err == nil; i++ {
		err = unregister(filepath.Join(root, strings.TrimSuffix(names[i], ".proto")+".pb.go"))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "protogen:", err)
		os.Exit(1)
	}
}

func generate(ctx context.Context, root string, names []string) error {
	c := protocompile.Compiler{
		Resolver:       protocompile.WithStandardImports(&protocompile.SourceResolver{ImportPaths: []string{root}}),
		SourceInfoMode: protocompile.SourceInfoStandard,
	}
	files, err := c.Compile(ctx, names...)
	if err != nil {
		return err
	}
	parameter := "paths=source_relative"
	req := &pluginpb.CodeGeneratorRequest{FileToGenerate: names, Parameter: &parameter}
	seen := map[string]bool{}
	for _, f := range files {
		add(req, seen, f)
	}
	for _, plugin := range []string{"protoc-gen-go", "protoc-gen-go-grpc"} {
		if err := run(ctx, plugin, root, req); err != nil {
			return fmt.Errorf("%s: %w", plugin, err)
		}
	}
	return nil
}

// unregister rewrites generated code to use private protobuf registries. The global registries
// panic if a program links two packages generated from the same public .proto file, and
// protoc-gen-go has no option to avoid them.
func unregister(path string) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	code := string(b)
	for after, line := range map[string]string{
		"import (\n":               `protoregistry "google.golang.org/protobuf/reflect/protoregistry"`,
		"protoimpl.TypeBuilder{\n": "TypeRegistry: new(protoregistry.Types),",
		"protoimpl.DescBuilder{\n": "FileRegistry: new(protoregistry.Files),",
	} {
		if strings.Count(code, after) != 1 {
			return fmt.Errorf("%s: expected exactly one %q; the output of protoc-gen-go may have changed",
				path, after)
		}
		code = strings.Replace(code, after, after+line+"\n", 1)
	}
	if b, err = format.Source([]byte(code)); err != nil {
		return err
	}
	return os.WriteFile(path, b, 0o644)
}

// add adds a file to the request, preceded by the files that it imports.
func add(req *pluginpb.CodeGeneratorRequest, seen map[string]bool, f protoreflect.FileDescriptor) {
	if seen[f.Path()] {
		return
	}
	seen[f.Path()] = true
	for i := range f.Imports().Len() {
		add(req, seen, f.Imports().Get(i).FileDescriptor)
	}
	req.ProtoFile = append(req.ProtoFile, protoutil.ProtoFromFileDescriptor(f))
}

// run sends the request to a plugin and writes the files in the plugin's response.
func run(ctx context.Context, plugin, root string, req *pluginpb.CodeGeneratorRequest) error {
	in, err := proto.Marshal(req)
	if err != nil {
		return err
	}
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(ctx, "go", "tool", plugin)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(in), &out, &errs
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%w: %s", err, errs.String())
	}
	var reply pluginpb.CodeGeneratorResponse
	if err := proto.Unmarshal(out.Bytes(), &reply); err != nil {
		return err
	}
	if reply.Error != nil {
		return errors.New(*reply.Error)
	}
	for _, f := range reply.File {
		if err := os.WriteFile(filepath.Join(root, f.GetName()), []byte(f.GetContent()),
			0o644); err != nil {
			return err
		}
	}
	return nil
}
