// mkdata writes the same log lines twice: OUT.NNN.ndjson (100,000 lines a file) and OUT.push
// (Loki push requests, protobuf and snappy, each prefixed with its length: four bytes, little endian).
//
//	mkdata -n 10000000 -out DIR/10m                  generated Kubernetes lines over one day
//	mkdata -formats logs.ndjson -out DIR/formats     many formats, with free text from the file
//	mkdata -from logs.ndjson -out DIR/real           existing lines, spread evenly over that day
package main

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"hash/fnv"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/golang/snappy"
)

const (
	nodes      = 16      // log shippers, one per node
	batchBytes = 1 << 20 // the default of Promtail and Alloy
	fileLines  = 100_000
)

type stream struct {
	labels, head string
	node         int
	pending      []byte
}

func newStream(ns, dep, pod, container string) *stream {
	h := fnv.New32a()
	h.Write([]byte(pod))
	s := &stream{node: int(h.Sum32()>>8) % nodes}
	s.labels = fmt.Sprintf(`{container=%q, deployment=%q, namespace=%q, pod=%q}`, container, dep, ns, pod)
	s.head = fmt.Sprintf(`"namespace":%q,"deployment":%q,"pod":%q,"container":%q`, ns, dep, pod, container)
	return s
}

type sink struct {
	out                      string
	writesText               bool
	since                    int64
	file, pushFile           *os.File
	text, push               *bufio.Writer
	open                     [nodes][]*stream
	size                     [nodes]int
	lines, bytes, json, reqs int
	a, b, c                  []byte
}

func field(dst []byte, number int, value []byte) []byte {
	return append(binary.AppendUvarint(append(dst, byte(number<<3|2)), uint64(len(value))), value...)
}

func quote(dst, s []byte) []byte {
	dst = append(dst, '"')
	for _, c := range s {
		switch {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', c)
		case c < 0x20:
			dst = fmt.Appendf(dst, `\u%04x`, c)
		default:
			dst = append(dst, c)
		}
	}
	return append(dst, '"')
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func (k *sink) closeText() {
	if k.file != nil {
		must(0, k.text.Flush())
		must(0, k.file.Close())
	}
}

func (k *sink) addText(s *stream, ns int64, severity string, body []byte) {
	if k.lines%fileLines == 0 {
		k.closeText()
		k.file = must(os.Create(fmt.Sprintf("%s.%03d.ndjson", k.out, k.lines/fileLines)))
		k.text = bufio.NewWriterSize(k.file, 1<<20)
	}
	k.a = strconv.AppendInt(append(k.a[:0], `{"timestamp":`...), ns, 10)
	k.a = append(append(append(append(k.a, `,"severity":"`...), severity...), `",`...), s.head...)
	k.text.Write(append(quote(append(k.a, `,"body":`...), body), "}\n"...))
}

func (k *sink) add(s *stream, ns int64, severity string, body []byte) {
	if ns < k.since {
		return
	}
	if k.writesText {
		k.addText(s, ns, severity, body)
	}
	k.lines++
	k.bytes += len(body)
	if len(body) > 0 && body[0] == '{' {
		k.json++
	}
	k.b = binary.AppendUvarint(append(binary.AppendUvarint(append(k.b[:0], 8), uint64(ns/1e9)), 16), uint64(ns%1e9))
	k.c = field(field(k.c[:0], 1, k.b), 2, body)
	if severity != "" {
		k.b = field(field(k.b[:0], 1, []byte("severity")), 2, []byte(severity))
		k.c = field(k.c, 3, k.b)
	}
	if len(s.pending) == 0 {
		s.pending = field(s.pending, 1, []byte(s.labels))
		k.open[s.node] = append(k.open[s.node], s)
	}
	s.pending = field(s.pending, 2, k.c)
	if k.size[s.node] += len(body); k.size[s.node] >= batchBytes {
		k.flush(s.node)
	}
}

func (k *sink) flush(node int) {
	var request []byte
	for _, s := range k.open[node] {
		request = field(request, 1, s.pending)
		s.pending = nil
	}
	k.open[node], k.size[node] = nil, 0
	if len(request) > 0 {
		packed := snappy.Encode(nil, request)
		k.push.Write(binary.LittleEndian.AppendUint32(nil, uint32(len(packed))))
		k.push.Write(packed)
		k.reqs++
	}
}

type row struct{ Severity, Namespace, Deployment, Pod, Container, Body string }

func readRows(path string) (rows []row) {
	for d := json.NewDecoder(must(os.Open(path))); d.More(); {
		r := row{Severity: "info", Container: "main"}
		must(0, d.Decode(&r))
		rows = append(rows, r)
	}
	return rows
}

func restamp(path string, start int64, k *sink) {
	rows := readRows(path)
	streams := map[[4]string]*stream{}
	for i, r := range rows {
		key := [4]string{r.Namespace, r.Deployment, r.Pod, r.Container}
		if streams[key] == nil {
			streams[key] = newStream(key[0], key[1], key[2], key[3])
		}
		k.add(streams[key], start+1+int64(i)*(86400e9/int64(len(rows))), strings.ToLower(r.Severity), []byte(r.Body))
	}
}

func main() {
	n := flag.Int("n", 1_000_000, "lines to generate")
	seed := flag.Uint64("seed", 1, "seed of the lines; the cluster is the same for all seeds")
	day := flag.String("day", "2026-12-24", "the day of the lines")
	from := flag.String("from", "", "read the lines from this NDJSON file instead of generating them")
	formats := flag.String("formats", "", "generate many formats, with free text from this NDJSON file")
	out := flag.String("out", "lines", "prefix of the files")
	ndjson := flag.Bool("ndjson", true, "also write the NDJSON files")
	skip := flag.Duration("skip", 0, "omit the lines of this first part of the day")
	flag.Parse()
	start := must(time.Parse(time.DateOnly, *day)).UnixNano()
	k := &sink{out: *out, writesText: *ndjson, since: start + int64(*skip), pushFile: must(os.Create(*out + ".push"))}
	k.push = bufio.NewWriterSize(k.pushFile, 1<<20)
	if *from != "" {
		restamp(*from, start, k)
	} else if *formats != "" {
		generate(*n, *seed, start, freeText(*formats), k)
	} else {
		generate(*n, *seed, start, nil, k)
	}
	for node := range nodes {
		k.flush(node)
	}
	k.closeText()
	must(0, k.push.Flush())
	fmt.Printf(`{"lines":%d,"body_bytes":%d,"json_lines":%d,"requests":%d}`+"\n", k.lines, k.bytes, k.json, k.reqs)
}
