package gitclone

import (
	"bytes"
	"compress/zlib"
	"crypto/sha1"
	"encoding/binary"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/transport/client"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// A gitServer is a transport with the two responses of Git's smart HTTP protocol.
type gitServer struct{ references, pack []byte }

// A gitServers has a server for each host. The key "" stands for all other hosts.
type gitServers map[string]gitServer

func (all gitServers) RoundTrip(req *http.Request) (*http.Response, error) {
	s, ok := all[req.URL.Host]
	if !ok {
		s = all[""]
	}
	response := fuzztest.Response{Status: http.StatusOK, Body: s.pack}
	if req.Method == http.MethodGet {
		response.Body = s.references
	}
	return response.RoundTrip(req)
}

// fetchFrom fetches with servers as the only transport, so that submodules reach no other.
func fetchFrom(t *testing.T, servers gitServers) (*Copy, error) {
	installConnectors()
	original := maps.Clone(client.Protocols)
	defer maps.Copy(client.Protocols, original)
	clear(client.Protocols)
	client.InstallProtocol("http", original["http"])
	c := newCopy(t, "http://127.0.0.1/repo.git", "HEAD")
	c.Source.transport = servers
	return c, c.Fetch(t.Context())
}

func encodeLine(text string) string { return fmt.Sprintf("%04x%s", len(text)+4, text) }

// newGitServer returns a server that sends pack for the commit head.
func newGitServer(head plumbing.Hash, pack []byte) gitServer {
	references := encodeLine("# service=git-upload-pack\n") + "0000" +
		encodeLine(head.String()+" HEAD\x00side-band-64k ofs-delta shallow symref=HEAD:refs/heads/main\n") + encodeLine(head.String()+" refs/heads/main\n") + "0000"
	response := encodeLine("shallow "+head.String()) + "0000" + encodeLine("NAK\n")
	for part := range slices.Chunk(pack, 60000) {
		response += encodeLine("\x01" + string(part))
	}
	return gitServer{[]byte(references), []byte(response + "0000")}
}

// A packObject is an object of a pack file before compression.
type packObject struct {
	kind    plumbing.ObjectType
	base    string // of a delta: its hash or its encoded distance
	content string
	excess  int // of the declared size over that of content
}

func (o packObject) hash() plumbing.Hash { return plumbing.ComputeHash(o.kind, []byte(o.content)) }

func (o packObject) rawHash() string { h := o.hash(); return string(h[:]) }

func newTree(mode, name string, o packObject) packObject {
	return packObject{kind: plumbing.TreeObject, content: mode + " " + name + "\x00" + o.rawHash()}
}

func newCommit(tree packObject) packObject {
	return packObject{kind: plumbing.CommitObject, content: "tree " + tree.hash().String() + "\nauthor a <a> 1 +0000\ncommitter a <a> 1 +0000\n\nm\n"}
}

func newDelta(base packObject, size int, instructions string) packObject {
	sizes := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(len(base.content))), uint64(size))
	return packObject{kind: plumbing.REFDeltaObject, base: base.rawHash(), content: string(sizes) + instructions}
}

// serveObjects returns a server whose pack has objects and a commit for the last one.
func serveObjects(objects ...packObject) gitServer {
	commit := newCommit(objects[len(objects)-1])
	pack := bytes.NewBuffer(binary.BigEndian.AppendUint32([]byte("PACK\x00\x00\x00\x02"), uint32(len(objects)+1)))
	w, _ := zlib.NewWriterLevel(nil, zlib.BestSpeed)
	for _, o := range append(objects, commit) {
		size := uint64(len(o.content) + o.excess)
		pack.Write(binary.AppendUvarint([]byte{0x80 | byte(o.kind)<<4 | byte(size&15)}, size>>4))
		pack.WriteString(o.base)
		w.Reset(pack)
		_, _ = w.Write([]byte(o.content))
		_ = w.Close()
	}
	sum := sha1.Sum(pack.Bytes())
	return newGitServer(commit.hash(), append(pack.Bytes(), sum[:]...))
}

var (
	blob     = packObject{kind: plumbing.BlobObject, content: "one"}
	longBlob = packObject{kind: plumbing.BlobObject, content: "one two"}
	// The file of these objects is the result of the delta.
	validObjects = []packObject{blob, newDelta(blob, 7, "\x90\x03\x04 two"), newTree("100644", "file", longBlob)}
)

// The first argument selects the part that the input replaces: one of the two responses, or the
// content of an object. The test compresses that content and adds the checksum, which mutations
// cannot do.
func FuzzGitResponse(f *testing.F) {
	valid := serveObjects(validObjects...)
	f.Add(uint8(0), valid.references)
	f.Add(uint8(1), valid.pack)
	seeds := [][]byte{valid.references, valid.pack, []byte(validObjects[1].content), []byte(validObjects[2].content), []byte(newCommit(validObjects[2]).content)}
	for i, seed := range seeds[2:] {
		f.Add(uint8(i+2), seed)
	}
	f.Fuzz(func(t *testing.T, part uint8, input []byte) {
		s, objects := valid, slices.Clone(validObjects)
		part %= uint8(len(seeds))
		switch part {
		case 0:
			s.references = input
		case 1:
			s.pack = input
		case 2, 3:
			objects[part-1].content = string(input)
			s = serveObjects(objects...)
		case 4:
			commit := packObject{kind: plumbing.CommitObject, content: string(input)}
			s = gitServer{newGitServer(commit.hash(), nil).references, serveObjects(slices.Insert(objects, 0, commit)...).pack}
		}
		fuzztest.CheckAllocation(t, len(input), func() {
			if c, err := fetchFrom(t, gitServers{"": s}); bytes.Equal(input, seeds[part]) && (err != nil || readContent(t, c) != longBlob.content) {
				t.Errorf("the valid responses do not give the file: %v", err)
			}
		})
	})
}

// serveSubmodule returns a repository whose submodule sub is at the head of the host other.
func serveSubmodule(other gitServer, tree packObject) gitServers {
	modules := packObject{kind: plumbing.BlobObject, content: "[submodule \"sub\"]\npath = sub\nurl = http://other/repo.git\n"}
	root := newTree("100644", ".gitmodules", modules)
	root.content += newTree("160000", "sub", newCommit(tree)).content
	other.pack = other.pack[bytes.Index(other.pack, []byte(encodeLine("NAK\n"))):] // the request has no depth
	return gitServers{"": serveObjects(modules, root), "other": other}
}

func TestSubmodulesAreFetched(t *testing.T) {
	c, err := fetchFrom(t, serveSubmodule(serveObjects(validObjects...), validObjects[2]))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(filepath.Join(c.Root(), "sub", "file")); string(got) != longBlob.content {
		t.Errorf("the file of the submodule has %q: %v", got, err)
	}
}

func TestSmallPacksThatExpandAreRejected(t *testing.T) {
	f := func(want string, servers gitServers) {
		t.Helper()
		fuzztest.CheckAllocation(t, 0, func() {
			if _, err := fetchFrom(t, servers); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v; want %q", err, want)
			}
		})
	}
	tree := newTree("100644", "file", blob)
	manyObjects := newGitServer(newCommit(tree).hash(), []byte("PACK\x00\x00\x00\x02\x01\x00\x00\x00"))
	f("object 1 of 16777216", gitServers{"": manyObjects})
	f("object 1 of 16777216", serveSubmodule(manyObjects, tree))
	f("declares 268435456 bytes", gitServers{"": serveObjects(packObject{kind: plumbing.BlobObject, excess: 256 << 20}, tree)})

	page := packObject{kind: plumbing.BlobObject, content: strings.Repeat("a", 64<<10)}
	delta := newDelta(page, 256<<20, strings.Repeat("\x80", 4096)) // each instruction copies the page
	f("declares 268435456 bytes", gitServers{"": serveObjects(page, delta, tree)})

	// The delta has the hash of its base, and comes first, so the index has it as its own base.
	f("has a cycle", gitServers{"": serveObjects(newDelta(blob, 3, "\x90\x03"), blob, tree)})

	trees := []packObject{blob, tree}
	for range 17 {
		last := trees[len(trees)-1]
		trees = append(trees, packObject{kind: plumbing.TreeObject, content: newTree("40000", "a", last).content + newTree("40000", "b", last).content})
	}
	f("files and directories", gitServers{"": serveObjects(trees...)})
}
