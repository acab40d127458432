import java.math.BigDecimal;
import java.sql.Connection;
import java.sql.Date;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Timestamp;

/** Prints what JDBC gets from the tables of shop.sql. The arguments are a URL and a task, or a query of a column n. */
class Jdbc {
    public static void main(String[] arguments) throws SQLException {
        try (var connection = DriverManager.getConnection(arguments[0])) {
            switch (arguments[1]) {
                case "statements" -> statements(connection);
                case "arrays" -> arrays(connection);
                case "metadata" -> metadata(connection);
                case "keys" -> print(connection.getMetaData().getPrimaryKeys(null, "public", "prices"),
                        "COLUMN_NAME", "KEY_SEQ", "PK_NAME");
                default -> print(connection.createStatement().executeQuery(arguments[1]), "n");
            }
        }
    }

    static void statements(Connection connection) throws SQLException {
        connection.setAutoCommit(false);
        var insert = connection.prepareStatement("INSERT INTO calls VALUES (?, ?, ?, ?, ?)");
        for (int id = 10; id < 18; id++) {
            insert.setInt(1, id);
            insert.setString(2, "large");
            insert.setTimestamp(3, Timestamp.valueOf("2024-02-29 10:06:50.5"));
            insert.setDate(4, Date.valueOf("2024-02-29"));
            insert.setDouble(5, id / 4.0 + 0.125);
            insert.addBatch();
        }
        System.out.println(java.util.Arrays.toString(insert.executeBatch()));
        var savepoint = connection.setSavepoint();
        try {
            connection.createStatement().execute("INSERT INTO prices VALUES ('large', 1)");
        } catch (SQLException error) {
            System.out.println(error.getSQLState());
        }
        connection.rollback(savepoint);
        connection.commit();
        var query = connection.prepareStatement(
                "SELECT * FROM calls JOIN prices USING (model) WHERE id > ? AND price > ? ORDER BY id");
        query.setFetchSize(3);
        // After five runs, the driver names the statement and asks for binary values.
        for (long run = 0; run < 7; run++) {
            query.setLong(1, 2 * run);
            query.setBigDecimal(2, new BigDecimal("0.00001"));
            print(query.executeQuery(), "id", "model", "at", "day", "seconds", "price", "active");
        }
    }

    static void arrays(Connection connection) throws SQLException {
        var query = connection.prepareStatement("SELECT array_agg(model ORDER BY id) AS models, max(at) - min(at) AS span,"
                + " ?::jsonb AS extra FROM calls WHERE id = ANY(?)");
        query.setString(1, "{\"a\":1}");
        query.setArray(2, connection.createArrayOf("bigint", new Long[] {1L, 2L}));
        print(query.executeQuery(), "models", "span", "extra");
    }

    static void metadata(Connection connection) throws SQLException {
        var all = connection.getMetaData();
        System.out.println(all.getDatabaseProductName() + " " + connection.getSchema() + " " + connection.isValid(60));
        print(all.getSchemas(), "TABLE_SCHEM");
        print(all.getTables(null, "public", "%", new String[] {"TABLE", "VIEW"}), "TABLE_NAME", "TABLE_TYPE", "REMARKS");
        print(all.getColumns(null, "public", "%", "%"), "TABLE_NAME", "COLUMN_NAME", "ORDINAL_POSITION", "DATA_TYPE",
                "TYPE_NAME", "COLUMN_SIZE", "DECIMAL_DIGITS", "IS_NULLABLE", "COLUMN_DEF");
        print(all.getImportedKeys(null, "public", "calls"), "FK_NAME");
        var columns = connection.prepareStatement("SELECT * FROM calls").getMetaData();
        for (int at = 1; at <= columns.getColumnCount(); at++) {
            System.out.println(columns.getColumnLabel(at) + " " + columns.getColumnTypeName(at));
        }
    }

    static void print(ResultSet rows, String... columns) throws SQLException {
        while (rows.next()) {
            for (var column : columns) {
                System.out.println(column + "=" + rows.getObject(column));
            }
        }
    }
}
