package main

import (
	"bufio"
	"encoding/binary"
	"io"
	"log"
	"net"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var floorMaxVersions = map[kmsg.Key]int16{
	kmsg.Produce: 12, kmsg.Metadata: 9, kmsg.FindCoordinator: 3, kmsg.InitProducerID: 5, kmsg.EndTxn: 5,
}

// serveFloor poses as a cluster in which every topic exists. It acknowledges each request at once, and neither validates,
// stores nor replicates records. The latency that remains is that of the client and the machine.
func serveFloor(o options) {
	f := floor{partitions: o.Partitions}
	for id, text := range o.Brokers {
		address := netip.MustParseAddrPort(text)
		f.brokers = append(f.brokers, kmsg.MetadataResponseBroker{NodeID: int32(id), Host: address.Addr().String(), Port: int32(address.Port())})
	}
	for _, address := range o.Brokers {
		listener, err := net.Listen("tcp", address)
		check(err, "listen")
		go func() {
			for {
				connection, err := listener.Accept()
				check(err, "accept a connection")
				go f.serve(connection)
			}
		}()
	}
	select {}
}

type floor struct {
	brokers    []kmsg.MetadataResponseBroker
	partitions int32
}

func (f floor) serve(connection net.Conn) {
	defer connection.Close()
	reader := bufio.NewReader(connection)
	for {
		var size uint32
		if binary.Read(reader, binary.BigEndian, &size) != nil {
			return
		}
		frame := kbin.Reader{Src: make([]byte, size)}
		if _, err := io.ReadFull(reader, frame.Src); err != nil {
			return
		}
		request := kmsg.RequestForKey(frame.Int16())
		request.SetVersion(frame.Int16())
		correlationID, _ := frame.Int32(), frame.NullableString()
		if request.IsFlexible() {
			kmsg.SkipTags(&frame)
		}
		check(request.ReadFrom(frame.Src), "decode a request")

		response := kbin.AppendInt32(make([]byte, 4), correlationID)
		if request.IsFlexible() && request.Key() != kmsg.ApiVersions.Int16() {
			response = append(response, 0) // The header has no tagged fields.
		}
		response = f.respond(request).AppendTo(response)
		binary.BigEndian.PutUint32(response, uint32(len(response)-4))
		if _, err := connection.Write(response); err != nil {
			return
		}
	}
}

func (f floor) respond(request kmsg.Request) kmsg.Response {
	response := request.ResponseKind()
	switch r := response.(type) {
	case *kmsg.ApiVersionsResponse:
		for key, version := range floorMaxVersions {
			r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: version})
		}
		// As with the real brokers, the client then sends no AddPartitionsToTxn (KIP-890).
		r.FinalizedFeaturesEpoch = 0
		r.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{{Name: "transaction.version", MinVersionLevel: 2, MaxVersionLevel: 2}}
	case *kmsg.MetadataResponse:
		r.Brokers, r.ControllerID = f.brokers, 0
		for _, requested := range request.(*kmsg.MetadataRequest).Topics {
			topic := kmsg.MetadataResponseTopic{Topic: requested.Topic}
			for index := range f.partitions {
				topic.Partitions = append(topic.Partitions, kmsg.MetadataResponseTopicPartition{Partition: index, Leader: index % int32(len(f.brokers))})
			}
			r.Topics = append(r.Topics, topic)
		}
	case *kmsg.ProduceResponse:
		for _, produced := range request.(*kmsg.ProduceRequest).Topics {
			topic := kmsg.ProduceResponseTopic{Topic: produced.Topic}
			for _, batch := range produced.Partitions {
				partition := kmsg.NewProduceResponseTopicPartition()
				partition.Partition = batch.Partition
				topic.Partitions = append(topic.Partitions, partition)
			}
			r.Topics = append(r.Topics, topic)
		}
	case *kmsg.FindCoordinatorResponse:
		r.Host, r.Port = f.brokers[0].Host, f.brokers[0].Port
	case *kmsg.InitProducerIDResponse:
		r.ProducerID = 1
	case *kmsg.EndTxnResponse:
		r.ProducerID, r.ProducerEpoch = 1, request.(*kmsg.EndTxnRequest).ProducerEpoch+1
	default:
		log.Fatalf("The floor server does not support %s", kmsg.NameForKey(request.Key()))
	}
	return response
}
