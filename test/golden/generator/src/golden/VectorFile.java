package golden;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.zip.Deflater;
import java.util.zip.GZIPOutputStream;

/** The file NAME.jsonl.gz, which has one vector per line. */
final class VectorFile implements AutoCloseable {
  private final OutputStream output;

  VectorFile(Path directory, String name) throws IOException {
    output = openGzip(directory.resolve(name + ".jsonl.gz"));
  }

  /** Creates a gzip file. Java writes no time or name into its header, so it is reproducible. */
  static OutputStream openGzip(Path path) throws IOException {
    return new GZIPOutputStream(Files.newOutputStream(path)) {
      {
        def.setLevel(Deflater.BEST_COMPRESSION);
      }
    };
  }

  void add(JsonNode vector) throws IOException {
    output.write(Json.MAPPER.writeValueAsBytes(vector));
    output.write('\n');
  }

  @Override
  public void close() throws IOException {
    output.close();
  }
}
