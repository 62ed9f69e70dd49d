#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Programs that remember a file's inode number or creation time do not migrate with --data: SQLite in each mode, a
# program that follows a log, and the real Lucene.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
lucene=$TEST_O/layer/lucene
if [ ! "$lucene" -nt /.netssi-tree ]; then
	rm -rf "$lucene" "$lucene.new"
	mkdir "$lucene.new"
	TREE=${BASE:-${TREE-}} "$TEST_TOP/scripts/tree" run --bind "$TEST_O" "$TEST_TOP/tests/make-layer" "$lucene.new" default-jre-headless liblucene9-java
	mv "$lucene.new" "$lucene"
	touch "$lucene"
fi
export LAYER=$lucene NETD_VERIFY=0
cluster_up 2
cluster_vip 2
long_lease
tmpdir

# hold CODE: the application keeps what this Python code has opened in $D, where the database db exists.
hold()
{
	on n1 sh -c "mkdir -p $D; rm -rf $D/* /run/held"
	on n1 ssi-run --detach --name db --data $D --workdir $D python3 -c "
import fcntl, os, sqlite3, time
db = sqlite3.connect('db'); db.execute('create table t(n)'); db.close()
def scramble(): open('db', 'r+b').write(os.urandom(16))
$1
os.mkdir('/run/held'); time.sleep(1000)"
	wait_for "the application" 10 on n1 test -e /run/held
}
refused()
{
	hold "$2"
	assert_command 1 "$1" n1 netctl migrate db n2 --dry-run
	stop db
}

step "SQLite is recognized in each mode, and without its header"
refused 'db: SQLite would' 'db = sqlite3.connect("db"); db.execute("select * from t")'
LOSS='SQLite would.*--accept file-identity'
refused "$LOSS" 'db = sqlite3.connect("file:db?mode=ro", uri=True); db.execute("select * from t")'
refused "$LOSS" 'db = sqlite3.connect("empty"); db.execute("select * from sqlite_schema")'
refused "$LOSS" 'db = sqlite3.connect("db"); scramble()'
refused "$LOSS" 'scramble(); db = open("db", "r+b"); fcntl.lockf(db, fcntl.LOCK_SH, 510, 0x40000002)'
refused "$LOSS" 'index = open("db-shm", "w+b")'
refused '/tmp/db: SQLite would' 'db = sqlite3.connect("/tmp/db"); db.execute("create table t(n)")'

step "a closed database, other locked files and a plain reader are no obstacle"
hold 'files = [open(name, "w+b") for name in ("LOCK", "bolt.db", "lock.mdb", "other-shm")]; [fcntl.lockf(f, fcntl.LOCK_EX) for f in files]
import tempfile; temporary = tempfile.NamedTemporaryFile()
fcntl.flock(os.open("guard", os.O_CREAT | os.O_RDWR | os.O_NOFOLLOW), fcntl.LOCK_EX); os.open("idle.lock", os.O_CREAT | os.O_RDWR | os.O_NOFOLLOW)
for name in "state", "cache.db": os.open(name, os.O_CREAT | os.O_RDWR | os.O_NOFOLLOW)'
on n1 netctl migrate db n2 --dry-run
stop db
on n1 ssi-run --detach --name db --data $D tail ---disable-inotify -f $D/LOCK
on n1 netctl migrate db n2 --dry-run
stop db

step "a program that follows a file by name is refused"
on n1 ssi-run --detach --name db --data $D tail ---disable-inotify -n 1 -F $D/LOCK
wait_get n1 'migrate db n2 --dry-run' '.[0].refusals[0].kind' file-identity
stop db

step "Lucene gets no shadow, checkpoint or migration, and keeps writing"
cat >"$NETDIR/share/Indexer.java" <<'END'
import java.net.ServerSocket;
import java.nio.file.Path;
import org.apache.lucene.document.Document;
import org.apache.lucene.index.*;
import org.apache.lucene.store.*;

class Indexer {
	public static void main(String[] args) throws Exception {
		var writer = new IndexWriter(new NIOFSDirectory(Path.of(args[0])), new IndexWriterConfig());
		for (var listener = new ServerSocket(7000);;)
			try (var client = listener.accept(); var out = new java.io.PrintStream(client.getOutputStream())) {
				try {
					writer.addDocument(new Document());
					writer.commit();
					out.println("written");
				} catch (AlreadyClosedException e) {
					out.println(e.getMessage());
				}
			}
	}
}
END
# Debian's archive does not list its codecs.
for format in Codec=lucene99.Lucene99Codec PostingsFormat=lucene99.Lucene99PostingsFormat \
	DocValuesFormat=lucene90.Lucene90DocValuesFormat KnnVectorsFormat=lucene99.Lucene99HnswVectorsFormat; do
	install -D /dev/stdin "$NETDIR/share/META-INF/services/org.apache.lucene.codecs.${format%=*}" <<<"org.apache.lucene.codecs.${format#*=}"
done
answer() { on client nc -d -w 20 $VIP 7000; }
writes() { [ "$(answer)" = written ]; }
on n1 sh -c "rm -r $D/*"
on n1 netctl service add index --node n1 --data $D -- java -XX:-UsePerfData -XX:TieredStopAtLevel=1 -Xmx64m \
	-cp /usr/share/java/lucene9.jar:/share /share/Indexer.java $D
wait_for "the first write" 30 writes
assert_command 1 'refused without --accept file-identity' n1 netctl service set index --shadow 1s
on n1 netctl service set index --unset shadow
assert_command 1 'write.lock: Lucene.*--accept file-identity' n1 netctl checkpoint index /srv/saved --leave-running
assert_command 1 'write.lock: Lucene.*on a volume.*--accept file-identity' n1 netctl drain n1
on n1 netctl resume n1
assert writes
loses file-identity index n2 Lucene
answer | has 'Underlying file changed by an external force'
