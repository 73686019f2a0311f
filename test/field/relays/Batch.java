import java.sql.DriverManager;
import java.sql.SQLException;

/** Usage: Batch URL ID. Inserts one id, and then two in a batch, until their transaction commits. */
public class Batch {
    public static void main(String[] args) throws SQLException {
        long first = Long.parseLong(args[1]);
        try (var connection = DriverManager.getConnection(args[0])) {
            connection.setAutoCommit(false);
            var insert = connection.prepareStatement("insert into orders values (?)");
            while (true) {
                try {
                    insert.setLong(1, first);
                    insert.executeUpdate();
                    for (long id = first + 1; id <= first + 2; id++) {
                        insert.setLong(1, id);
                        insert.addBatch();
                    }
                    insert.executeBatch();
                    connection.commit();
                    return;
                } catch (SQLException error) {
                    System.out.println(error.getSQLState());
                    connection.rollback();
                }
            }
        }
    }
}
