package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/IBM/sarama"
)

// The application archives each partition. Every 5 s or 1,000 records it writes a file, syncs it, renames it, and marks the offset.
func main() {
	check(os.MkdirAll("archive", 0o755))
	sync := func(f *os.File) {
		if variant != "nosync" {
			check(f.Sync())
		}
		check(f.Close())
	}
	claims("archiver", []string{"orders"}, func(s sarama.ConsumerGroupSession, c sarama.ConsumerGroupClaim) error {
		var held []*sarama.ConsumerMessage
		roll := func() {
			if len(held) == 0 {
				return
			}
			f := must(os.CreateTemp("archive", "*.tmp"))
			w := bufio.NewWriter(f)
			for _, m := range held {
				if o, ok := parse(m.Value); ok {
					check(json.NewEncoder(w).Encode(o))
				}
			}
			check(w.Flush())
			sync(f)
			last := held[len(held)-1]
			check(os.Rename(f.Name(), fmt.Sprintf("archive/%d-%d-%d.jsonl", c.Partition(), held[0].Offset, last.Offset)))
			sync(must(os.Open("archive")))
			s.MarkMessage(last, "")
			held = nil
		}
		defer roll()
		for tick := time.Tick(5 * time.Second); ; {
			select {
			case m, open := <-c.Messages():
				if !open {
					return nil
				}
				if held = append(held, m); len(held) == 1000 {
					roll()
				}
			case <-tick:
				roll()
			case <-s.Context().Done():
				return nil
			}
		}
	})
}
