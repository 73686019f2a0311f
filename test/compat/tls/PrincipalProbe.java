import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.HexFormat;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

/**
 * Reads PEM certificates from stdin. For each of them and each argument, a value of
 * ssl.principal.mapping.rules, prints Kafka's principal name in hex, or "-" if no rule matches.
 */
public class PrincipalProbe {
  public static void main(String[] args) throws Exception {
    for (Certificate each : CertificateFactory.getInstance("X.509").generateCertificates(System.in)) {
      String subject = ((X509Certificate) each).getSubjectX500Principal().getName();
      for (String rules : args) {
        try {
          String name = SslPrincipalMapper.fromRules(rules).getName(subject);
          System.out.println(HexFormat.of().formatHex(name.getBytes(StandardCharsets.UTF_8)));
        } catch (IOException noMatchingRule) {
          System.out.println("-");
        }
      }
    }
  }
}
